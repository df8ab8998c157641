//go:build postgres

// The driver has a build tag and a module file of its own, so that the linters do not need it.

package main

import _ "github.com/lib/pq"
