/**
 * Adapts an application's state machine to the interface that a group runs. Commands are JSON
 * texts, snapshots are bytes, and an error thrown by the application becomes the outcome of its
 * command.
 */
import { isThenable, type LogScope } from '../../../core/base/index.ts'
import { parseJson } from '../../../core/wire/index.ts'
import type { StateMachine } from '../raft/group.ts'
import type { RaftStateMachine } from './node-raft.ts'

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

export function programMachine(machine: RaftStateMachine, log: LogScope): StateMachine<Outcome> {
  return {
    apply(text, index) {
      // Other implementations may submit null, which no member applies.
      if (text === 'null') return { value: undefined }
      try {
        const value = machine.apply(parseJson(text), index)
        if (!isThenable(value)) return { value }
        Promise.resolve(value).catch(() => {})
        throw new TypeError(
          'apply has returned a promise: it must change the state at once, or members would differ',
        )
      } catch (error) {
        log.error(`command ${index} has failed, here as on all members`, error)
        return { error }
      }
    },
    save() {
      try {
        return Buffer.from(machine.snapshot() as Uint8Array).toString('latin1')
      } catch (error) {
        log.error(
          'no snapshot was taken, because the application failed to write its state; the next start applies all commands again',
          error,
        )
        return undefined
      }
    },
    restore(state) {
      if (state !== undefined) machine.restore(Buffer.from(state, 'latin1'))
    },
  }
}
