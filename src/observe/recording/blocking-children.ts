/**
 * Records the child processes of `spawnSync`, `execSync` and `execFileSync`, for which Node.js
 * publishes nothing. A wrapper of those exports would miss every module that has already imported
 * or destructured them. All three end in one function of a binding, so this wraps that instead.
 */

import { existsSync } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import { currentScope, type Patch } from '../../core/base/index.ts'
import { IS_NODE } from '../../core/platform/runtime.ts'
import { beginChild, endChild } from './child-processes.ts'
import { UNRECORDED } from './dependency-meters.ts'
import type { DriverWatch } from './drivers/driver-watch.ts'
import { wrapMethod } from './wrap-method.ts'

interface Outcome {
  /** The negative number of a system error, such as that of a timeout. */
  readonly error?: number
  readonly status: number | null
  readonly signal: string | null
}

export function watchBlockingChildren(watch: DriverWatch, patch: Patch): void {
  const binding = spawnBinding()
  if (binding === undefined) return
  wrapMethod(patch, binding, 'spawn', (self, args, spawn) => {
    const scope = currentScope()
    const caller = scope && watch.caller(scope)
    if (caller === undefined) return spawn.apply(self, args)
    const file = String(Object(args[0]).file)
    const end = beginChild(caller, file, { exists: existsSync(file) })
    try {
      const outcome = spawn.apply(self, args) as Outcome
      if (outcome.error) end(`Error ${getSystemErrorName(outcome.error)}`)
      else endChild(end, outcome.status, outcome.signal)
      return outcome
    } finally {
      end(UNRECORDED)
    }
  })
}

function spawnBinding(): object | undefined {
  const { binding } = Object(process)
  // With `--pending-deprecation`, the function is a wrapper of another name, which warns (DEP0111).
  if (!IS_NODE || binding?.name !== 'binding') return undefined
  try {
    const found = binding('spawn_sync')
    return typeof found.spawn === 'function' ? found : undefined
  } catch {
    // The permission model forbids bindings.
    return undefined
  }
}
