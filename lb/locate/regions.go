package locate

import (
	"fmt"
	"net/netip"
	"strings"
)

// Regions finds the region of an address. The zero value has none. Once filled, it is safe for concurrent use.
type Regions struct {
	// CountryOf returns the ISO 3166-1 code of an address in capitals, or "". Optional.
	CountryOf func(netip.Addr) string

	byNetwork map[netip.Prefix]string
	byCountry map[string]string
}

// Add defines a region. It fails for a network or a country that another region has.
func (r *Regions) Add(name string, networks []netip.Prefix, countries []string) error {
	if r.byNetwork == nil {
		r.byNetwork = make(map[netip.Prefix]string)
		r.byCountry = make(map[string]string)
	}

	for _, network := range networks {
		if other := r.byNetwork[network.Masked()]; other != "" && other != name {
			return fmt.Errorf("networks: %v is also in the region %s", network, other)
		}

		r.byNetwork[network.Masked()] = name
	}

	for _, country := range countries {
		code := strings.ToUpper(country)
		if other := r.byCountry[code]; other != "" && other != name {
			return fmt.Errorf("countries: %s is also in the region %s", code, other)
		}

		r.byCountry[code] = name
	}

	return nil
}

// Of returns the region with the smallest network around an address, or else the one with its country, or "".
func (r *Regions) Of(addr netip.Addr) string {
	addr = addr.Unmap()
	for bits := addr.BitLen(); bits >= 0; bits-- {
		network, _ := addr.Prefix(bits) // within its length
		if name, found := r.byNetwork[network]; found {
			return name
		}
	}

	if r.CountryOf == nil {
		return ""
	}

	return r.byCountry[r.CountryOf(addr)]
}
