package main

// A case is a client certificate, and users whose names are spellings of its names, or nearly so.

import (
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode/utf16"
)

type subjectCase struct {
	Subject     string   `json:"subject"`
	Certificate string   `json:"certificate"`
	Users       []string `json:"users"`
}

type attribute struct{ name, id, value string }

var attributeTypes = []attribute{
	{name: "CN", id: "2.5.4.3"}, {name: "CN", id: "2.5.4.3"}, {name: "O", id: "2.5.4.10"}, {name: "OU", id: "2.5.4.11"},
	{name: "OU", id: "2.5.4.11"}, {name: "C", id: "2.5.4.6"}, {name: "L", id: "2.5.4.7"}, {name: "ST", id: "2.5.4.8"},
	{name: "STREET", id: "2.5.4.9"}, {name: "POSTALCODE", id: "2.5.4.17"}, {name: "SERIALNUMBER", id: "2.5.4.5"},
	{name: "DC", id: "0.9.2342.19200300.100.1.25"}, {name: "DC", id: "0.9.2342.19200300.100.1.25"},
	{name: "UID", id: "0.9.2342.19200300.100.1.1"}, {name: "emailAddress", id: "1.2.840.113549.1.9.1"},
	{name: "2.5.4.12", id: "2.5.4.12"},
}

// Each value has the number of its case, so that all cases fit into one configuration.
var valueForms = []string{
	"a%d", "a%d", "b%d", "B%d", "c %d", "d, %d", "e+%d", "f=%d", " g%d ", "#h%d", "Jörg%d", `i"%d\`, "j<%d>;", "k%d%%",
}

func (a attribute) encoded(r *rand.Rand) []byte {
	value := []byte(a.value)
	tag := pick[byte](r, 0x0c, 0x0c, 0x0c, 0x14, 0x1e)
	if tag != 0x0c {
		value = nil
		for _, unit := range utf16.Encode([]rune(a.value)) {
			if tag == 0x1e {
				value = append(value, byte(unit>>8))
			}
			value = append(value, byte(unit))
		}
	}
	return sequence(identifier(a.id), element(tag, value))
}

func escaped(value string, asHex bool) (result string) {
	for at, each := range value {
		isAtEdge := at == 0 && each == '#' || each == ' ' && (at == 0 || at == len(value)-1)
		switch {
		case asHex && (isAtEdge || each > 127 || strings.ContainsRune(`,+"\<>;=`, each)):
			for _, b := range []byte(string(each)) {
				result += `\` + hex.EncodeToString([]byte{b})
			}
		case isAtEdge || strings.ContainsRune(`,+"\<>;`, each):
			result += `\` + string(each)
		default:
			result += string(each)
		}
	}
	return result
}

func spelling(r *rand.Rand, parts [][]attribute) string {
	comma, asHex, isLower := pick(r, ",", ",", ", "), r.IntN(3) == 0, r.IntN(5) == 0
	var texts []string
	for _, part := range slices.Backward(parts) {
		var members []string
		for _, each := range part {
			if isLower {
				each.name = strings.ToLower(each.name)
			}
			members = append(members, each.name+"="+escaped(each.value, asHex))
		}
		texts = append(texts, strings.Join(members, "+"))
	}
	return strings.Join(texts, comma)
}

func newSubject(r *rand.Rand, number int, authority *template) subjectCase {
	parts := make([][]attribute, 1+r.IntN(5))
	var subject []byte
	var components string
	for index := range parts {
		var members []byte
		for range pick(r, 1, 1, 1, 1, 2) {
			each := pick(r, attributeTypes...)
			each.value = fmt.Sprintf(pick(r, valueForms...), number)
			parts[index] = append(parts[index], each)
			members = append(members, each.encoded(r)...)
			if each.name == "DC" {
				components += ",DC=" + each.value
			}
		}
		subject = append(subject, element(0x31, members)...)
	}
	own := newTemplate(sequence(subject), keyFor("P-256", 0))
	var candidates []string
	if r.IntN(3) == 0 {
		var names []byte
		for _, index := range r.Perm(4)[:1+r.IntN(4)] {
			name := fmt.Sprintf([]string{"me%d@example.com", "Host%d.test", "spiffe://test/%d", "URN:device:%d"}[index], number)
			names = append(names, text([]byte{email, dns, uri, uri}[index], name)...)
			candidates = append(candidates, pick(r, name, strings.ToLower(name)))
		}
		own.set(altNames, false, sequence(names))
	}
	raw := own.signedBy(authority)
	printed := must(x509.ParseCertificate(raw)).Subject.ToRDNSequence().String()
	shuffled := slices.Clone(parts)
	r.Shuffle(len(parts), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	// Of two names that differ only in their spelling, nats-server picks one at random.
	whole := []string{spelling(r, parts), spelling(r, shuffled), printed}
	candidates = append(candidates, pick(r, whole...), spelling(r, parts[1:]), spelling(r, parts)+"x")
	if plain := spelling(r, parts); components != "" || strings.Contains(strings.ToUpper(plain), "UID=") ||
		strings.Contains(strings.ToUpper(plain), "EMAILADDRESS=") || strings.Contains(plain, "2.5.4.12=") {
		candidates = append(candidates, printed)
	}
	if components != "" && !slices.Contains(candidates, whole[0]) && !slices.Contains(candidates, whole[1]) {
		candidates = append(candidates, printed+components)
	}
	users := []string{}
	for _, name := range candidates {
		if name != "" && !slices.Contains(users, name) && r.IntN(4) > 0 {
			users = append(users, name)
		}
	}
	return subjectCase{whole[0], pemOf(raw), users}
}
