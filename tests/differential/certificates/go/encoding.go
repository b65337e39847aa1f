package main

// Certificates are encoded here, because crypto/x509 refuses to create many of the faulty ones.

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func element(tag byte, parts ...[]byte) []byte {
	value := asn1.RawValue{Class: int(tag >> 6), IsCompound: tag&0x20 != 0, Tag: int(tag & 0x1f)}
	value.Bytes = bytes.Join(parts, nil)
	return encoded(value)
}

func encoded(value any) []byte           { return must(asn1.Marshal(value)) }
func sequence(parts ...[]byte) []byte    { return element(0x30, parts...) }
func text(tag byte, value string) []byte { return element(tag, []byte(value)) }

func identifier(dotted string) []byte {
	var arcs asn1.ObjectIdentifier
	for _, arc := range strings.Split(dotted, ".") {
		arcs = append(arcs, must(strconv.Atoi(arc)))
	}
	return encoded(arcs)
}

func commonName(tag byte, name string) []byte {
	return sequence(element(0x31, sequence(identifier("2.5.4.3"), text(tag, name))))
}

var keys = map[string]crypto.Signer{}

// keyFor returns the same key for the same arguments, because RSA keys take long to generate.
func keyFor(kind string, index int) crypto.Signer {
	name := fmt.Sprint(kind, " ", index)
	if keys[name] == nil {
		curves := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}
		if curve := curves[kind]; curve != nil {
			keys[name] = must(ecdsa.GenerateKey(curve, rand.Reader))
		} else if bits, isRSA := strings.CutPrefix(kind, "RSA-"); isRSA {
			keys[name] = must(rsa.GenerateKey(rand.Reader, must(strconv.Atoi(bits))))
		} else {
			_, keys[name], _ = ed25519.GenerateKey(rand.Reader)
		}
	}
	return keys[name]
}

type extension struct {
	critical bool
	value    []byte
}

type template struct {
	version     int
	serial      int
	subject     []byte
	key         crypto.Signer
	from, until time.Duration
	extensions  map[string]extension
	// How the issuer signs this certificate.
	hash crypto.Hash
	pss  bool
}

const day = 24 * time.Hour

func newTemplate(subject []byte, key crypto.Signer) *template {
	return &template{3, 1, subject, key, -day, day, map[string]extension{}, crypto.SHA256, false}
}

func (t *template) set(id string, critical bool, value []byte) {
	t.extensions[id] = extension{critical, value}
}

func (t *template) algorithmFor(key crypto.Signer) ([]byte, crypto.SignerOpts) {
	index := slices.Index([]crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA1}, t.hash)
	switch key.(type) {
	case *ecdsa.PrivateKey:
		return sequence(identifier("1.2.840.10045.4." + []string{"3.2", "3.3", "3.4", "1"}[index])), t.hash
	case *rsa.PrivateKey:
		if !t.pss || t.hash == crypto.SHA1 {
			id := identifier("1.2.840.113549.1.1." + []string{"11", "12", "13", "5"}[index])
			return sequence(id, asn1.NullBytes), t.hash
		}
		hash := sequence(identifier(fmt.Sprint("2.16.840.1.101.3.4.2.", index+1)), asn1.NullBytes)
		mask := sequence(identifier("1.2.840.113549.1.1.8"), hash)
		parameters := sequence(element(0xa0, hash), element(0xa1, mask), element(0xa2, encoded(t.hash.Size())))
		options := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: t.hash}
		return sequence(identifier("1.2.840.113549.1.1.10"), parameters), options
	}
	return sequence(identifier("1.3.101.112")), crypto.Hash(0)
}

func (t *template) signedBy(issuer *template) []byte {
	algorithm, options := t.algorithmFor(issuer.key)
	now := time.Now().UTC()
	var version, extensions []byte
	if t.version > 1 {
		version = element(0xa0, encoded(t.version-1))
	}
	for _, id := range slices.Sorted(maps.Keys(t.extensions)) {
		var flag []byte
		if t.extensions[id].critical {
			flag = encoded(true)
		}
		extensions = append(extensions, sequence(identifier(id), flag, encoded(t.extensions[id].value))...)
	}
	if t.version < 3 || extensions == nil {
		extensions = nil
	} else {
		extensions = element(0xa3, sequence(extensions))
	}
	validity := sequence(encoded(now.Add(t.from)), encoded(now.Add(t.until)))
	key := must(x509.MarshalPKIXPublicKey(t.key.Public()))
	signed := sequence(version, encoded(t.serial), algorithm, issuer.subject, validity, t.subject, key, extensions)
	signature := must(crypto.SignMessage(issuer.key, rand.Reader, signed, options))
	return sequence(signed, algorithm, element(3, []byte{0}, signature))
}

func pemOf(certificates ...[]byte) (all string) {
	for _, raw := range certificates {
		all += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}))
	}
	return all
}

func pemOfKey(key crypto.Signer) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}))
}
