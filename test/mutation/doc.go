// Package mutation injects bugs into the source, one at a time, and requires that a test detects
// each. It uses go build -overlay, so the product needs no switches.
package mutation
