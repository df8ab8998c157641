module workload

go 1.19

require multiraft v0.0.0

replace multiraft => ../../../clients/go
