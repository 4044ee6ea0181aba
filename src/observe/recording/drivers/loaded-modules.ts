/**
 * Finds the modules that may define a driver's class, without loading any. All wrapped drivers are
 * CommonJS, so they pass through its loader even if the application imports them.
 */
import { createRequire } from 'node:module'
import type { Patch } from '../../../core/base/index.ts'
import { listenTo } from '../listen-to.ts'

const { isProxy } = process.getBuiltinModule('node:util').types

const REQUIRED = 'tracing:module.require:end'
/** It matches both the argument of `require` and the path of the file. */
const CANDIDATE =
  /(?:pg-pool(?:[\\/]index)?|[\\/](?:client|connection|[pP]ool|Redis|Pipeline))(?:\.js)?$/

/** Passes the class that each such module exports, whether it is loaded already or later. */
export function watchLoadedModules(patch: Patch, found: (exported: unknown) => void): void {
  const offer = (exports: unknown): void => {
    try {
      const exported = classIn(exports)
      if (exported !== undefined) found(exported)
    } catch {
      // The module may be the application's own, so this is no failure of the patch.
    }
  }
  const required = (message: unknown): void => {
    const { id, result } = message as { readonly id: string; readonly result?: unknown }
    if (CANDIDATE.test(id)) offer(result)
  }
  const { cache } = createRequire(process.execPath)
  for (const file of Object.keys(cache)) if (CANDIDATE.test(file)) offer(cache[file]?.exports)
  listenTo(patch, REQUIRED, required)
}

/**
 * Most candidates are the application's own modules, so none of their code may run. That rules out
 * getters and proxies. Node.js itself puts a proxy that prints warnings behind the exports of a
 * module that is still loading.
 */
function classIn(exports: unknown): unknown {
  if (isProxy(exports)) return undefined
  const member = (name: string) => Object.getOwnPropertyDescriptor(Object(exports), name)?.value
  const main = member('default') ?? (typeof exports === 'function' ? exports : member('Pool'))
  if (typeof main !== 'function' || isProxy(main)) return undefined
  const prototype = Object.getOwnPropertyDescriptor(main, 'prototype')?.value
  for (let link = prototype; link; link = Object.getPrototypeOf(link))
    if (isProxy(link)) return undefined
  return prototype ? main : undefined
}
