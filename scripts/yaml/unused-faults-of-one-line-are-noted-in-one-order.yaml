# Commands may share a line: the delay that did nothing is noted before the rate.
{"cluster": {"servers": 2}, "steps": [{"delay": "s1 s2 5ms"}, {"rate": "s1 s2 1mbit"}, {"network": "reset"}]}
