/** Says what keeps the process alive. Call it rarely, because Bun walks its heap for the answer. */
import { runtimeHas } from './runtime.ts'

const SERVER = /^(?:TCPServerWrap|Listener|(?:Debug)?HTTPS?Server)$/
const RESOURCE_OF_BUN = /Server|Listener|Socket|Timeout|Subprocess|Watcher/

/** Returns the kinds of the open resources, by the runtime's own names. */
export function openResources(): string[] {
  if (runtimeHas('activeResources')) return [...new Set(process.getActiveResourcesInfo())]
  // Bun protects the object of each open resource from the garbage collector.
  const statistics = Object(process.getBuiltinModule('bun:jsc')).heapStats?.()
  const kinds = Object.keys(statistics?.protectedObjectTypeCounts ?? {})
  return kinds.filter((kind) => RESOURCE_OF_BUN.test(kind))
}

export function hasListeningServer(): boolean {
  return openResources().some((kind) => SERVER.test(kind))
}
