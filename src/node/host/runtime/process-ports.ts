/**
 * All nodes in a process share one port allocator, because it manages the process's lock files. It
 * is created when the first node needs a port. Each node logs the ports that it claims and
 * releases.
 */
import type { LogScope } from '../../../core/base/index.ts'
import {
  createPortAllocator,
  type PortAllocator,
  type PortCategory,
} from '../../../core/transport/index.ts'

let ports: PortAllocator | undefined

/** Rejects with `PortAllocationError` if no port can be claimed. */
export async function claimPort(log: LogScope, category: PortCategory): Promise<number> {
  ports ??= createPortAllocator()
  const port = await ports.allocate(category)
  log.scope('port_allocator').debug(`port claimed port=${port} category=${category}`)
  return port
}

export function releasePort(log: LogScope, port: number): void {
  ports?.release(port)
  log.scope('port_allocator').debug(`port released port=${port}`)
}
