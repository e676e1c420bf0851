-- Stores KEY, if given, and prints all keys of a server. Usage: tarantool client.lua SERVER [KEY]
local connection = require("net.box").connect(arg[1] .. ":3301", { connect_timeout = 5 })
assert(connection:is_connected(), connection.error)
if arg[2] then
    connection.space.keys:replace({ arg[2] })
end
local keys = {}
for _, row in ipairs(connection.space.keys:select()) do
    table.insert(keys, row[1])
end
print(table.concat(keys, " "))
os.exit(0)
