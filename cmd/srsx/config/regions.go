package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"

	"github.com/oschwald/maxminddb-golang/v2"
	"golang.org/x/text/language"

	"srsx/lb/locate"
	"srsx/proxy/inet"
)

// Region is an entry of the section "regions".
type Region struct {
	Name      string   `yaml:"name"`
	Networks  []string `yaml:"networks"`
	Countries []string `yaml:"countries"`
}

// ViewerRegions returns the regions in force, with this peer's file of countries.
func (c *Config) ViewerRegions() *locate.Regions {
	regions := c.regions
	if c.countries != nil {
		regions.CountryOf = c.countryOf
	}

	return &regions
}

func (c *Config) countryOf(addr netip.Addr) (code string) {
	_ = c.countries.Lookup(addr).DecodePath(&code, "country", "iso_code") // such an address has no country

	return code
}

func (c *Config) resolveRegions() error {
	for i, region := range c.Regions {
		if err := region.addTo(&c.regions); err != nil {
			return fmt.Errorf("regions[%d]: %w", i, err)
		}
	}

	return nil
}

func (r Region) addTo(regions *locate.Regions) error {
	if r.Name == "" || len(r.Networks)+len(r.Countries) == 0 {
		return errors.New("needs a name, and networks or countries")
	}

	if err := CheckName(r.Name); err != nil {
		return fmt.Errorf("name: %w", err)
	}

	for _, code := range r.Countries {
		country, err := language.ParseRegion(code)
		if err != nil || !country.IsCountry() || country.Canonicalize().String() != strings.ToUpper(code) {
			return fmt.Errorf("countries: %q is no code of ISO 3166-1 with two letters, such as DE or GB", code)
		}
	}

	networks, err := inet.ParseNetworks(r.Networks...)
	if err != nil {
		return fmt.Errorf("networks: %w", err)
	}

	return regions.Add(r.Name, networks, r.Countries)
}

// resolveLocating validates the settings by which viewers find edges.
func (c *Config) resolveLocating() error {
	return cmp.Or(c.checkPublic(), c.resolveRegions(), c.readCountries())
}

// readCountries copies the file into memory. A mapped file that is updated in place would crash the peer.
func (c *Config) readCountries() error {
	if c.GeoIP == "" {
		return nil
	}

	file, err := os.ReadFile(c.GeoIP)
	if err != nil {
		return fmt.Errorf("geoip: %w", err)
	}

	c.countries, err = maxminddb.OpenBytes(file)
	if err != nil {
		return fmt.Errorf("geoip: %s: %w; want an unpacked .mmdb file", c.GeoIP, err)
	}

	if !hasCountries(c.countries) {
		return fmt.Errorf("geoip: %s has no country.iso_code; want a Country or City database", c.GeoIP)
	}

	return nil
}

// hasCountries reads only the first networks of a database.
func hasCountries(database *maxminddb.Reader) bool {
	left := 10_000
	for network := range database.Networks() {
		var code string
		err := network.DecodePath(&code, "country", "iso_code")

		left--
		if err != nil || code != "" || left == 0 {
			return code != ""
		}
	}

	return false
}
