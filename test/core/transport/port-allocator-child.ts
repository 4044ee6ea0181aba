/**
 * One of two processes that allocate ports at the same time. Run it as `node
 * port-allocator-child.ts DIRECTORY COUNT`.
 */

import { createPortAllocator } from '../../../src/core/transport/ports/port-allocator.ts'

const [lockBase = '', count = '0'] = process.argv.slice(2)
const allocator = createPortAllocator({ lockBase, environment: {} })
process.send?.(await allocator.allocateMany(Number(count), 'servers'))
process.once('disconnect', () => process.exit())
