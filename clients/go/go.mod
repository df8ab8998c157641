module multiraft

go 1.19
