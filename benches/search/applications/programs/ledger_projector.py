"""Follows the table of transfers, appends them to the statements in redis, and invalidates cached balances.

It waits for both stores when it starts. After any later error it exits, and relies on being restarted.
"""

import select
import sys

from stores import BUG, TRANSIENT, Session, open_redis, retry

POLL_SECONDS = 30
# The position moves in the same step, so a late or repeated call does nothing.
APPLY = """
local id, key, source, target = unpack(ARGV)
if tonumber(id) <= tonumber(redis.call('get', 'position') or 0) then return end
redis.call('set', 'position', id)
for _, account in ipairs({source, target}) do
    redis.call('rpush', 'statement:' .. account, key)
    redis.call('hset', 'account:' .. account, 'version', id)
    redis.call('hdel', 'account:' .. account, 'balance')
end
"""


def follow() -> None:
    cache = open_redis()
    apply = cache.register_script(APPLY)
    position = int(retry(lambda: cache.get("position")) or 0)
    session = retry(Session)
    session.query("listen transfers")
    notifications = session.connection.notifies
    while True:
        if BUG == "relies-on-notifications":
            condition = "id = any(%s)"
            value: object = [int(notification.payload) for notification in notifications]
        else:
            condition = "id > %s"
            value = position
        notifications.clear()
        for row in session.query(f"select id, key, source, target from transfers where {condition} order by id", value):
            apply(args=row)
            position = row[0]
        if not notifications:
            select.select([session.connection], [], [], POLL_SECONDS)
            session.connection.poll()


try:
    follow()
except TRANSIENT as error:
    sys.exit(f"exiting: {error!r}")
