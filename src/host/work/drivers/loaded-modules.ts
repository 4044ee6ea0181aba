/**
 * Finds the modules that may define a driver's class, without loading any. All wrapped drivers are
 * CommonJS, so they pass through its loader even if the application imports them.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { createRequire } from 'node:module'
import type { Cancel } from '../../../base/index.ts'

const REQUIRED = 'tracing:module.require:end'
/** It matches both the argument of `require` and the path of the file. */
const CANDIDATE =
  /(?:pg-pool(?:[\\/]index)?|[\\/](?:client|connection|pool|Redis|Pipeline))(?:\.js)?$/

/** Passes the main export of each such module, whether it is loaded already or later. */
export function watchLoadedModules(found: (exported: unknown) => void): Cancel {
  // Reading a missing property of a module that is still loading would print a warning.
  const offer = (exports: unknown) =>
    found(Object.getOwnPropertyDescriptor(Object(exports), 'default')?.value ?? exports)
  const required = (message: unknown): void => {
    const { id, result } = message as { readonly id: string; readonly result?: unknown }
    if (CANDIDATE.test(id)) offer(result)
  }
  const { cache } = createRequire(process.execPath)
  for (const file of Object.keys(cache)) if (CANDIDATE.test(file)) offer(cache[file]?.exports)
  subscribe(REQUIRED, required)
  return () => void unsubscribe(REQUIRED, required)
}
