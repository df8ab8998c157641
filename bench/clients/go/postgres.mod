module workload

go 1.19

require (
	github.com/lib/pq v0.0.0
	multiraft v0.0.0
)

replace multiraft => ../../../clients/go

// Debian's package golang-github-lib-pq-dev.
replace github.com/lib/pq => /usr/share/gocode/src/github.com/lib/pq
