-- Starts one primary of a full mesh. Usage: tarantool server.lua DATA
box.cfg({
    work_dir = arg[1],
    listen = 3301,
    replication = { "s1:3301", "s2:3301", "s3:3301" },
    memtx_memory = 64 * 1024 * 1024,
})
box.once("schema", function()
    box.schema.user.grant("guest", "super")
    box.schema.space.create("keys"):create_index("primary", { parts = { 1, "string" } })
end)
require("log").info("accepting requests")
