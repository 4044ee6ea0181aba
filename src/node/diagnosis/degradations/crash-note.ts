/**
 * Carries the error that ended a process over to the next one. Other nodes see that a node keeps
 * crashing, but only the node itself can say why.
 *
 * A dying process has no further turn of the event loop, so it cannot use its links or its storage.
 * It writes a small file beside its database instead. The note ends up in problems and alerts, so
 * it has only the form of the error.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type Cancel, type Env, type ErrorForms, onProcessEnd } from '../../../core/base/index.ts'
import { factsOf } from '../../../core/telemetry/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { ProcessCrash } from '../../../observe/diagnosis/index.ts'

const ERROR_CHARACTERS_MAX = 300
/** A process that still runs this long after an uncaught error has survived it. */
const SURVIVED_MS = 5_000
const check = factsOf.record<ProcessCrash>({ at: factsOf.time, error: factsOf.text })

/** Returns and removes the note of the previous process, if it left one. */
export function takeCrashNote(databasePath: string): ProcessCrash | undefined {
  try {
    const text = readFileSync(noteBeside(databasePath), 'utf8')
    rmSync(noteBeside(databasePath))
    const note: unknown = JSON.parse(text)
    return check(note) === undefined ? (note as ProcessCrash) : undefined
  } catch {
    // Usually there is no note. A damaged one must not keep the node from starting.
    return undefined
  }
}

/**
 * Leaves a note if an uncaught error or an unhandled rejection ends the process. The application's
 * own handler may keep the process alive, so the note is removed again if the node goes on.
 */
export function leaveCrashNote(
  databasePath: string,
  { clock, timers }: Env,
  forms: ErrorForms,
): Cancel {
  let cancelRemoval: Cancel | undefined
  function write(error: unknown): void {
    if (cancelRemoval !== undefined) return
    try {
      const form = forms.text(errorLine(error), error)
      const note = { at: clock.wall(), error: form.slice(0, ERROR_CHARACTERS_MAX) }
      writeFileSync(noteBeside(databasePath), JSON.stringify(note), { mode: 0o600 })
      cancelRemoval = timers.after(SURVIVED_MS, remove)
    } catch {
      // An error thrown here would hide the one that ends the process.
    }
  }
  function remove(): void {
    cancelRemoval = undefined
    takeCrashNote(databasePath)
  }
  const stopWatching = onProcessEnd('uncaughtExceptionMonitor', write)
  return () => {
    cancelRemoval?.()
    stopWatching()
  }
}

function noteBeside(databasePath: string): string {
  return `${databasePath}-crash`
}
