/**
 * One of two processes that allocate ports at the same time. Run it as `node
 * port-allocator-child.ts DIRECTORY COUNT [USER_ID]`.
 */

import { createPortAllocator } from '../../../src/core/transport/ports/port-allocator.ts'

const [lockBase = '', count = '0', user] = process.argv.slice(2)
// The user changes after the code has loaded, because the checkout may be readable only for root.
if (user !== undefined) {
  process.setgroups?.([])
  process.setgid?.(Number(user))
  process.setuid?.(Number(user))
}
const allocator = createPortAllocator({ lockBase, environment: {} })
process.send?.(await allocator.allocateMany(Number(count), 'servers'))
process.once('disconnect', () => process.exit())
