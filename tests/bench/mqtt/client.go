package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log"
	"net"
	"os"
	"time"
)

const (
	connack = 2
	publish = 3
	puback  = 4
	suback  = 9
)

// client speaks the part of MQTT 3.1.1 that the workloads need. Any error ends the process.
type client struct {
	conn    net.Conn
	in      *bufio.Reader
	out     *bufio.Writer
	body    []byte
	present bool
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func text(s string) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(s))), s...)
}

func secured(conn net.Conn) net.Conn {
	pem, err := os.ReadFile(*authority)
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "localhost"})
}

func connect(address, id string, clean bool, bufferSize int) *client {
	conn, err := net.Dial("tcp", address)
	must(err)
	if *authority != "" {
		conn = secured(conn)
	}
	must(conn.SetDeadline(time.Now().Add(10 * time.Minute)))
	c := &client{conn: conn, in: bufio.NewReaderSize(conn, bufferSize), out: bufio.NewWriterSize(conn, bufferSize)}
	flags := byte(0)
	if clean {
		flags = 2
	}
	// The keep-alive is 20 minutes.
	c.write(0x10, text("MQTT"), []byte{4, flags, 4, 176}, text(id))
	if body := c.expect(connack); body[1] != 0 {
		log.Fatalf("%s is refused with code %d", id, body[1])
	}
	c.present = c.body[0] == 1
	return c
}

func (c *client) write(first byte, parts ...[]byte) {
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	c.out.Write(binary.AppendUvarint(append(c.out.AvailableBuffer(), first), uint64(length)))
	for _, part := range parts {
		c.out.Write(part)
	}
}

// expect flushes the output before it waits. The result is valid until the next call.
func (c *client) expect(kind byte) []byte {
	if c.in.Buffered() == 0 {
		must(c.out.Flush())
	}
	first, err := c.in.ReadByte()
	must(err)
	length, err := binary.ReadUvarint(c.in)
	must(err)
	c.body = append(c.body[:0], make([]byte, length)...)
	_, err = io.ReadFull(c.in, c.body)
	must(err)
	if first>>4 != kind {
		log.Fatalf("packet type %d instead of %d", first>>4, kind)
	}
	return c.body
}

func (c *client) subscribe(filter string, qos byte) {
	c.write(0x82, []byte{0, 1}, text(filter), []byte{qos})
	if c.expect(suback)[2] != qos {
		log.Fatalf("the subscription to %s is refused", filter)
	}
}

func (c *client) disconnect() {
	c.write(0xe0)
	must(c.out.Flush())
	c.conn.Close()
}
