/**
 * Records a child process that some work starts as a request to a dependency. Only the base name of
 * its program and the way in which it ended leave this file.
 */
import type { ChildProcess } from 'node:child_process'
import { type Cancel, currentScope } from '../../core/base/index.ts'
import { WAIT_FOR_EXIT } from '../../core/wire/index.ts'
import { type Caller, UNRECORDED } from './dependency-meters.ts'
import type { DriverWatch } from './drivers/driver-watch.ts'
import { failureCode } from './outgoing-requests.ts'
import { stopListening } from './sockets/socket-wait.ts'
import { shadowMethod } from './wrap-method.ts'

/** Further children are not measured. */
const CHILDREN_MAX = 10_000
/** `sha256sum` is a name, but more digits are probably an id. */
const NAME_DIGITS_MAX = 3
const PROGRAM = /(?:^|[\\/])([\w.+-]{1,64})$/

export function watchChildProcesses(watch: DriverWatch): void {
  const running = new Set<Cancel>()
  watch.onClose(() => {
    for (const stop of running) stop()
  })
  // The channel is published by the constructor, before the child knows its program.
  watch.listen<{ process: ChildProcess }>('child_process', ({ process: child }) => {
    // Asking for the scope may switch on the tracking of all promises.
    if (!watch.nodes.some((node) => node.describesRequests)) return
    const scope = currentScope()
    if (scope === undefined || running.size >= CHILDREN_MAX) return
    const caller = watch.caller(scope)
    if (!caller.node.describesRequests) return
    const restore = shadowMethod(child, 'spawn', (self, args, spawn) => {
      restore()
      const result = spawn.apply(self, args)
      observe(child, caller, running)
      return result
    })
  })
}

/** A listener for `error` would keep an unhandled error from ending the process. */
function observe(child: ChildProcess, caller: Caller, running: Set<Cancel>): void {
  const { scope } = caller
  if (scope?.site === undefined) return
  const program = programOf(child)
  const end = caller.begin(`child process ${program}`, 'request', {
    summary: `run ${program}`,
    waitsFor: () => WAIT_FOR_EXIT,
  })
  const restore = shadowMethod(child, 'emit', (self, args, emit) => {
    const [event, detail, signal] = args
    if (event === 'exit') finish(signal ? `signal ${signal}` : `exit code ${detail}`, detail === 0)
    // Any other error is that of a message or a signal, and the child runs on.
    else if (event === 'error' && child.pid === undefined) finish(failureCode(detail), false)
    return emit.apply(self, args)
  })
  // Work that succeeds first has not been waiting, but has started a server or a helper.
  const listener = { tolerated: stop }
  if (scope.nested !== undefined) {
    scope.nested.failures ??= []
    scope.nested.failures.push(listener)
  }
  running.add(stop)

  function finish(outcome: string, hasSucceeded: boolean): void {
    if (hasSucceeded) end(undefined, undefined, outcome)
    else end(outcome)
    stop()
  }

  function stop(): void {
    end(UNRECORDED)
    restore()
    running.delete(stop)
    if (scope !== undefined) stopListening(scope, listener)
  }
}

/** A whole command that was passed as the program by mistake ends in an argument. */
function programOf({ pid, spawnfile }: ChildProcess): string {
  const mayBeCommand = pid === undefined && /\s/.test(spawnfile)
  const name = (!mayBeCommand && PROGRAM.exec(spawnfile)?.[1]) || '?'
  if (name.replaceAll(/\D/g, '').length <= NAME_DIGITS_MAX) return name
  return name.replaceAll(/[^._-]+/g, (part) => (/\d/.test(part) ? '?' : part))
}
