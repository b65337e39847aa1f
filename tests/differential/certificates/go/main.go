// Generates certificates from a seed, and prints them as one line of JSON with Go's verdicts.
// It then presents the chains on a loopback port, until its standard input ends.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
)

func main() {
	seed := flag.Uint64("seed", 1, "selects the cases")
	chains := make([]*chainCase, 0)
	chainCount := flag.Int("chains", 0, "the number of chains")
	subjectCount := flag.Int("subjects", 0, "the number of subjects")
	flag.Parse()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	for index := range *chainCount {
		each := newChain(rand.New(rand.NewPCG(*seed, uint64(index))))
		each.Refusals = map[string]string{"client": each.refusal(listener, "client"), "server": each.refusal(listener, "server")}
		chains = append(chains, each)
	}
	authority := newTemplate(commonName(0x0c, "authority"), keyFor("P-256", 1))
	authority.set(basicConstraints, true, sequence(encoded(true)))
	subjects := []subjectCase{}
	for index := range *subjectCount {
		subjects = append(subjects, newSubject(rand.New(rand.NewPCG(*seed, uint64(index))), index, authority))
	}
	fmt.Println(string(must(json.Marshal(map[string]any{
		"port": listener.Addr().(*net.TCPAddr).Port, "chains": chains, "subjects": subjects,
		"authority": pemOf(authority.signedBy(authority)), "key": pemOfKey(keyFor("P-256", 0)),
	}))))
	go serve(listener, chains)
	io.Copy(io.Discard, os.Stdin)
}

// serve reads a role and the index of a chain from each connection, and then starts TLS in that role.
func serve(listener net.Listener, chains []*chainCase) {
	for {
		connection := must(listener.Accept())
		var role string
		var index int
		must(fmt.Fscanln(connection, &role, &index))
		go chains[index].present(connection, role)
	}
}

func (c *chainCase) present(connection net.Conn, role string) {
	config := &tls.Config{
		MaxVersion: c.version, InsecureSkipVerify: true,
		// The chain is presented whatever the other side asks for.
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &c.identity, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.identity, nil },
	}
	secured := tls.Client(connection, config)
	if role == "server" {
		secured = tls.Server(connection, config)
	}
	io.Copy(io.Discard, secured)
	connection.Close()
}

// refusal returns the error of a handshake in which Go verifies the chain, as nats-server configures it.
func (c *chainCase) refusal(listener net.Listener, role string) string {
	connection := must(net.Dial("tcp", listener.Addr().String()))
	defer connection.Close()
	go c.present(must(listener.Accept()), role)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(c.Authorities))
	secured := tls.Client(connection, &tls.Config{RootCAs: pool, ServerName: c.Host})
	if role == "client" {
		own := newTemplate(commonName(0x0c, "server"), keyFor("P-256", 0))
		identity := tls.Certificate{Certificate: [][]byte{own.signedBy(own)}, PrivateKey: own.key}
		config := &tls.Config{Certificates: []tls.Certificate{identity}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
		secured = tls.Server(connection, config)
	}
	if err := secured.Handshake(); err != nil {
		return err.Error()
	}
	return ""
}
