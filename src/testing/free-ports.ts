/** Ports for programs that can not be asked to choose one themselves. */
import { createPortAllocator, type PortAllocator } from '../transport/index.ts'

let allocator: PortAllocator | undefined

/**
 * Ports that no other process gets as long as this one runs, neither from here nor for an outgoing
 * connection.
 */
export function freePorts(count: number): Promise<number[]> {
  allocator ??= createPortAllocator()
  // Not from the range for tests: programs that a test starts take theirs there, and may keep their
  // locks elsewhere.
  return allocator.allocateMany(count, 'clients')
}
