module settings

go 1.18
