/** Allocates ports for programs that cannot pick a free port themselves. */
import { createPortAllocator, type PortAllocator } from '../../core/transport/index.ts'

let allocator: PortAllocator | undefined

/**
 * Reserves ports for as long as this process runs. No other process gets them, either from this
 * allocator or as the local port of an outgoing connection.
 */
export function freePorts(count: number): Promise<number[]> {
  allocator ??= createPortAllocator()
  // Avoid the port range for tests. The programs that a test starts allocate from that range, and
  // may keep their lock files elsewhere.
  return allocator.allocateMany(count, 'clients')
}
