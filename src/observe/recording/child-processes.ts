/**
 * Records a child process that some work starts as a request to a dependency. Only the base name of
 * its program and the way in which it ended leave this file.
 */

import type { ChildProcess } from 'node:child_process'
import { type Cancel, currentScope, type Patch } from '../../core/base/index.ts'
import { WAIT_FOR_EXIT } from '../../core/wire/index.ts'
import { type Caller, type EndOperation, UNRECORDED } from './dependency-meters.ts'
import type { DriverWatch } from './drivers/driver-watch.ts'
import { listenTo } from './listen-to.ts'
import { failureCode } from './outgoing-requests.ts'
import { stopListening } from './sockets/socket-wait.ts'
import { shadowMethod } from './wrap-method.ts'

interface Spawn {
  readonly process: ChildProcess
  readonly error?: unknown
}

/** Further children are not measured. */
const CHILDREN_MAX = 10_000
/** `sha256sum` is a name, but more digits are probably an id. */
const NAME_DIGITS_MAX = 3
const PROGRAM = /(?:^|[\\/])([\w.+-]{1,64})$/

export function watchChildProcesses(watch: DriverWatch, patch: Patch): void {
  const running = new Set<Cancel>()
  patch.onUndo(() => {
    for (const stop of running) stop()
  })
  function callerOfWork(): Caller | undefined {
    const scope = currentScope()
    return scope && running.size < CHILDREN_MAX ? watch.caller(scope) : undefined
  }
  listenTo<Spawn>(patch, 'tracing:child_process.spawn:end', ({ process: child }) => {
    const caller = callerOfWork()
    if (caller !== undefined) observe(child, caller, running)
  })
  listenTo<Spawn>(patch, 'tracing:child_process.spawn:error', ({ error, process: child }) => {
    const caller = callerOfWork()
    if (caller !== undefined)
      beginChild(caller, child.spawnfile, { exists: false })(failureCode(error))
  })
}

export function beginChild(
  caller: Caller,
  file: string,
  { exists }: { readonly exists: boolean },
): EndOperation {
  const program = programOf(file, exists)
  return caller.begin(`child process ${program}`, 'request', {
    summary: `run ${program}`,
    waitsFor: () => WAIT_FOR_EXIT,
  })
}

export function endChild(end: EndOperation, code: unknown, signal: unknown): void {
  if (code === 0) end(undefined, undefined, 'exit code 0')
  else end(signal ? `signal ${signal}` : `exit code ${code}`)
}

/** The application would see a listener, and could remove it. */
function observe(child: ChildProcess, caller: Caller, running: Set<Cancel>): void {
  const { scope } = caller
  if (scope?.site === undefined) return
  const end = beginChild(caller, child.spawnfile, { exists: true })
  const restore = shadowMethod(child, 'emit', (self, args, emit) => {
    const [event, detail, signal] = args
    if (event === 'exit') {
      endChild(end, detail, signal)
      stop()
    }
    return emit.apply(self, args)
  })
  // Work that succeeds first has not been waiting, but has started a server or a helper.
  const listener = { tolerated: stop }
  if (scope.nested !== undefined) {
    scope.nested.failures ??= []
    scope.nested.failures.push(listener)
  }
  running.add(stop)

  function stop(): void {
    end(UNRECORDED)
    restore()
    running.delete(stop)
    if (scope !== undefined) stopListening(scope, listener)
  }
}

/** A whole command that was passed as the program by mistake ends in an argument. */
function programOf(file: string, exists: boolean): string {
  const mayBeCommand = !exists && /\s/.test(file)
  const name = (!mayBeCommand && PROGRAM.exec(file)?.[1]) || '?'
  if (name.replaceAll(/\D/g, '').length <= NAME_DIGITS_MAX) return name
  return name.replaceAll(/[^._-]+/g, (part) => (/\d/.test(part) ? '?' : part))
}
