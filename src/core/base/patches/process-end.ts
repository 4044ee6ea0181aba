/** Observes the end of the process. Neither event changes whether it ends, or with which code. */
import { silentLog } from '../env/silent-log.ts'
import type { Cancel } from '../env.ts'
import { applyPatch } from './patch.ts'

type EndEvent = 'exit' | 'uncaughtExceptionMonitor'
type Listener = (error: unknown) => void

interface NodeProcess {
  on(event: EndEvent, listener: Listener): unknown
  off(event: EndEvent, listener: Listener): unknown
}

/** The listeners of each event share one of the process, because Node.js warns of more than ten. */
const watches = new Map<EndEvent, { readonly listeners: Set<Listener>; readonly undo: Cancel }>()

export function onProcessEnd(event: EndEvent, listener: Listener): Cancel {
  const watch = watches.get(event) ?? beginWatch(event)
  watches.set(event, watch)
  watch.listeners.add(listener)
  return () => {
    if (!watch.listeners.delete(listener) || watch.listeners.size > 0) return
    watches.delete(event)
    watch.undo()
  }
}

function beginWatch(event: EndEvent) {
  const { process } = globalThis as unknown as { process: NodeProcess }
  const listeners = new Set<Listener>()
  function callAll(error: unknown): void {
    for (const listener of listeners) {
      try {
        listener(error)
      } catch {
        // An error thrown here would hide the one that ends the process.
      }
    }
  }
  const undo = applyPatch('process-end', silentLog, (patch) => {
    process.on(event, callAll)
    patch.onUndo(() => process.off(event, callAll))
  })
  return { listeners, undo }
}
