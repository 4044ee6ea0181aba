/**
 * Loads the client of `pg`. Tracers such as Sentry instrument a library while it is loaded, so an
 * application that starts its tracer after a node would lose the spans of all its queries. If the
 * application has not loaded `pg` yet, MPREG therefore keeps its copy out of the module cache.
 */
import type { Client } from 'pg'

/** The other packages of the driver stay shared, and with them the class `DatabaseError`. */
const INSTRUMENTED = /[\\/]node_modules[\\/]pg(?:-pool)?[\\/](?!node_modules)/

let loaded: typeof Client | undefined

export async function driverClass(): Promise<typeof Client> {
  loaded ??= uncachedClass() ?? (await import('pg')).Client
  return loaded
}

/** Returns undefined in an application's bundle, beside which another version of `pg` may lie. */
function uncachedClass(): typeof Client | undefined {
  if (process.versions.bun !== undefined || process.versions.deno !== undefined) return undefined
  const { pathToFileURL } = process.getBuiltinModule('node:url')
  try {
    const load = process.getBuiltinModule('node:module').createRequire(import.meta.url)
    const ownFolder = new URL('.', pathToFileURL(load.resolve('mpreg/package.json'))).href
    if (!import.meta.url.startsWith(ownFolder)) return undefined
    const earlier = new Set(Object.keys(load.cache))
    const driver: typeof import('pg') = load('pg')
    for (const file of Object.keys(load.cache))
      if (!earlier.has(file) && INSTRUMENTED.test(file)) delete load.cache[file]
    return driver.Client
  } catch {
    return undefined
  }
}
