package main

// A case is a valid chain with a few changes. Most changes can be harmless or fatal, depending on the others.

import (
	"crypto"
	"crypto/tls"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
)

const (
	keyUsage, altNames, basicConstraints, nameConstraints = "2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30"
	serverAuth, clientAuth, anyPolicy                     = "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.32.0"
	email, dns, uri, address                              = 0x81, 0x82, 0x86, 0x87
)

type chainCase struct {
	Changes     []string `json:"changes"`
	Chain       string   `json:"chain"`
	Authorities string   `json:"authorities"`
	Host        string   `json:"host"`
	// By the role of the chain's holder. Empty if Go accepts the chain.
	Refusals map[string]string `json:"refusals"`
	identity tls.Certificate
	version  uint16
}

// draft is a chain before it is signed. Index 0 is the peer's certificate, and the last one is the root.
type draft struct {
	*rand.Rand
	path    []*template
	host    string
	changes []string
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func some(r *rand.Rand, most int, values ...[]byte) (chosen [][]byte) {
	for _, index := range r.Perm(len(values))[:1+r.IntN(most)] {
		chosen = append(chosen, values[index])
	}
	return chosen
}

func ip(value string) []byte { return element(address, netip.MustParseAddr(value).AsSlice()) }

func ipRange(value, mask string) []byte {
	return element(address, netip.MustParseAddr(value).AsSlice(), netip.MustParseAddr(mask).AsSlice())
}

// at records a change of the certificate at an index, and returns that certificate.
func (d *draft) at(index int, change ...any) *template {
	place := "intermediate"
	if index == 0 {
		place = "own"
	} else if index == len(d.path)-1 {
		place = "root"
	}
	d.changes = append(d.changes, place+": "+fmt.Sprint(change...))
	return d.path[index]
}

func (d *draft) anywhere(change ...any) *template { return d.at(d.IntN(len(d.path)), change...) }
func (d *draft) issuer(change ...any) *template   { return d.at(1+d.IntN(len(d.path)-1), change...) }
func (d *draft) flip() bool                       { return d.IntN(2) == 0 }

func (d *draft) policy() []byte {
	return identifier(pick(d.Rand, "1.2.3.1", "1.2.3.1", "1.2.3.2", anyPolicy))
}

var changes = []func(d *draft){
	func(d *draft) { d.anywhere("expired").until = -day / 2 },
	func(d *draft) { d.anywhere("not yet valid").from = day / 2 },
	func(d *draft) { d.anywhere("valid beyond 2050").until = 20000 * day },
	func(d *draft) { d.anywhere("version 1").version = 1 },
	func(d *draft) { d.anywhere("negative serial number").serial = -5 },
	func(d *draft) { d.anywhere("SHA-1").hash = crypto.SHA1 },
	func(d *draft) { d.at(0, "underscore in PrintableString").subject = commonName(0x13, "a_b") },
	func(d *draft) { d.at(0, "empty subject").subject = sequence() },
	func(d *draft) { d.issuer("same name as the root").subject = d.path[len(d.path)-1].subject },
	func(d *draft) { delete(d.anywhere("no basic constraints").extensions, basicConstraints) },
	func(d *draft) { d.anywhere("CA:FALSE").set(basicConstraints, true, sequence()) },
	func(d *draft) { d.at(0, "CA:TRUE").set(basicConstraints, true, sequence(encoded(true))) },
	func(d *draft) { d.anywhere("usage digitalSignature").set(keyUsage, true, []byte{3, 2, 7, 0x80}) },
	func(d *draft) { d.anywhere("usage keyCertSign").set(keyUsage, true, []byte{3, 2, 2, 4}) },
	func(d *draft) { d.anywhere("unknown extension").set("1.2.3.4", d.flip(), encoded(1)) },
	func(d *draft) { d.anywhere("key identifier").set("2.5.29.14", d.IntN(4) == 0, encoded([]byte{1})) },
	func(d *draft) {
		d.anywhere("other issuer's key identifier").set("2.5.29.35", false, sequence(text(0x80, "x")))
	},
	func(d *draft) { d.at(0, "critical policies").set("2.5.29.32", true, sequence(sequence(d.policy()))) },
	func(d *draft) {
		index := d.IntN(len(d.path))
		d.at(index, "RSA-1024").key = keyFor("RSA-1024", index)
	},
	func(d *draft) {
		d.host = "localhost"
		d.at(0, "only a common name").subject = commonName(0x0c, d.host)
		delete(d.path[0].extensions, altNames)
	},
	limitPath, limitPath, limitPurposes, limitPurposes, limitPurposes,
	rename, rename, rename, rename, constrain, constrain, constrain, constrain, constrain, constrain,
	demandPolicies, demandPolicies, demandPolicies,
}

func limitPath(d *draft) {
	length := d.IntN(3)
	d.issuer("path length ", length).set(basicConstraints, true, sequence(encoded(true), encoded(length)))
}

func limitPurposes(d *draft) {
	all := [][]byte{identifier(serverAuth), identifier(clientAuth), identifier("2.5.29.37.0"), identifier("1.2.3.5")}
	d.anywhere("purposes").set("2.5.29.37", d.flip(), sequence(some(d.Rand, 2, all...)...))
}

func rename(d *draft) {
	d.host = pick(d.Rand, "a.example.com", "A.Example.COM", "a.example.com.", "b.a.example.com", "example.com",
		"ab.example.com", "a.test", "10.1.2.3", "fd00::1", "::ffff:10.1.2.3")
	d.at(pick(d.Rand, 0, 0, 0, 1), "names").set(altNames, d.flip(), sequence(some(d.Rand, 6,
		text(dns, "a.example.com"), text(dns, "A.EXAMPLE.com"), text(dns, "*.example.com"), text(dns, "example.com"),
		text(dns, "a*.example.com"), text(dns, "*.*.example.com"), text(dns, "*.test"), text(dns, "badexample.com"),
		text(dns, "10.1.2.3"), text(dns, "a..example.com"), text(dns, "a.example.com."),
		ip("10.1.2.3"), ip("fd00::1"), ip("::ffff:10.1.2.3"), ip("192.168.0.1"),
		text(email, "me@example.com"), text(email, "you@a.example.com"), text(email, "me@Other.org"), text(email, "nobody"),
		text(uri, "spiffe://example.com/a"), text(uri, "https://me@a.example.com:8/"), text(uri, "urn:a"),
		text(uri, "https://10.1.2.3/"), element(0xa4, commonName(0x0c, "directory")),
	)...))
}

func constrain(d *draft) {
	var lists []byte
	for _, tag := range pick(d.Rand, []byte{0xa0}, []byte{0xa1}, []byte{0xa0, 0xa1}) {
		var subtrees []byte
		for _, base := range some(d.Rand, 3,
			text(dns, "example.com"), text(dns, ".example.com"), text(dns, "a.example.com"), text(dns, "EXAMPLE.com"),
			text(dns, "b.example.com"), text(dns, "ample.com"), text(dns, "other.org"), text(dns, ""),
			ipRange("10.0.0.0", "255.0.0.0"), ipRange("10.1.2.4", "255.255.255.252"), ipRange("fd00::", "ff00::"),
			text(email, "example.com"), text(email, ".example.com"), text(email, "me@example.com"), text(email, "me@other.org"),
			text(uri, "example.com"), text(uri, ".example.com"), text(uri, "other.org"),
			element(0xa4, commonName(0x0c, "directory")),
		) {
			subtrees = append(subtrees, sequence(base)...)
		}
		lists = append(lists, element(tag, subtrees)...)
	}
	d.issuer("name constraints").set(nameConstraints, d.flip(), sequence(lists))
	if d.flip() {
		host := d.host
		rename(d)
		d.host = host
	}
}

func demandPolicies(d *draft) {
	count := func(tag byte) []byte { return element(tag, []byte{byte(d.IntN(3))}) }
	d.issuer("policies").set("2.5.29.36", d.flip(), sequence(count(0x80), pick(d.Rand, nil, count(0x81))))
	for index, each := range d.path {
		if d.IntN(6) > 0 {
			each.set("2.5.29.32", false, sequence(sequence(d.policy())))
		}
		if index > 0 && d.IntN(4) == 0 {
			each.set("2.5.29.33", d.flip(), sequence(sequence(d.policy(), d.policy())))
		}
		if index > 0 && d.IntN(4) == 0 {
			each.set("2.5.29.54", d.flip(), count(2))
		}
	}
}

func newChain(r *rand.Rand) *chainCase {
	d := &draft{Rand: r, host: "a.example.com"}
	for index := range pick(r, 2, 2, 3, 3, 4, 5) {
		kind := pick(r, "P-256", "P-256", "P-256", "P-384", "P-521", "RSA-2048", "Ed25519")
		each := newTemplate(commonName(0x0c, fmt.Sprint("level ", index)), keyFor(kind, index))
		each.hash, each.pss = pick(r, crypto.SHA256, crypto.SHA256, crypto.SHA384, crypto.SHA512), d.flip()
		each.set(basicConstraints, true, sequence(encoded(true)))
		d.path = append(d.path, each)
	}
	d.path[0].set(basicConstraints, true, sequence())
	d.path[0].set(altNames, false, sequence(text(dns, d.host), ip("10.1.2.3"), text(email, "me@example.com")))
	for range pick(r, 0, 1, 1, 1, 2, 2, 3) {
		pick(r, changes...)(d)
	}
	presented, trusted := d.arranged()
	return &chainCase{
		Changes: append([]string{}, d.changes...), Chain: pemOf(presented...), Authorities: pemOf(trusted...), Host: d.host,
		identity: tls.Certificate{Certificate: presented, PrivateKey: d.path[0].key},
		version:  pick[uint16](r, tls.VersionTLS12, tls.VersionTLS13),
	}
}

// arranged signs the chain, and decides what the peer presents and what the other side trusts.
func (d *draft) arranged() (presented, trusted [][]byte) {
	last := len(d.path) - 1
	signed := func(index int, each *template) []byte {
		// RSA-1024 is too short for PSS with SHA-512.
		each.pss = each.pss && each.hash != crypto.SHA512
		return each.signedBy(d.path[min(index+1, last)])
	}
	for index, each := range d.path {
		presented = append(presented, signed(index, each))
	}
	presented, trusted = slices.Clone(presented[:last]), presented[last:]
	index := 1 + d.IntN(last)
	twin := *d.path[index]
	twin.extensions = maps.Clone(twin.extensions)
	arrangement := pick(d.Rand, "", "", "", "", "", "", "", "", "root presented", "reversed", "incomplete", "forged",
		"intermediate trusted", "own trusted", "self-signed", "expired twin", "twin with another key", "cross-signed")
	switch arrangement {
	case "":
		return presented, trusted
	case "root presented":
		presented = append(presented, trusted...)
	case "reversed":
		slices.Reverse(presented[1:])
	case "incomplete":
		presented = presented[:index]
	case "forged":
		twin.key = keyFor("P-256", 99)
		presented[index-1] = d.path[index-1].signedBy(&twin)
	case "intermediate trusted":
		trusted = [][]byte{signed(index, d.path[index])}
	case "own trusted":
		trusted = presented[:1]
	case "self-signed":
		presented = [][]byte{d.path[0].signedBy(d.path[0])}
		trusted = presented
	case "expired twin", "twin with another key":
		if arrangement == "expired twin" {
			twin.until = -day / 2
		} else {
			twin.key = keyFor("P-256", 99)
		}
		if index == last {
			trusted = slices.Insert(trusted, 0, signed(index, &twin))
		} else {
			presented = slices.Insert(presented, 1, signed(index, &twin))
		}
	case "cross-signed":
		other := newTemplate(commonName(0x0c, "other root"), keyFor("P-256", 98))
		other.set(basicConstraints, true, sequence(encoded(true)))
		presented = append(presented, twin.signedBy(other), other.signedBy(&twin))
		trusted = pick(d.Rand, trusted, [][]byte{other.signedBy(other)}, presented[last:])
	}
	d.changes = append(d.changes, arrangement)
	return presented, trusted
}
