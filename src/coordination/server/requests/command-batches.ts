/**
 * Batches commands for the log. Commands submitted in the same turn of the event loop share one
 * entry, because an entry costs every member more than a command does.
 */
import type { Env } from '../../../core/base/index.ts'
import type { Group } from '../raft/group.ts'
import type { Command, Result } from '../state-machine.ts'

interface Pending {
  readonly text: string
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

/**
 * The size, in characters, at which an entry takes no more commands. A long entry delays those that
 * follow it.
 */
const ENTRY_MAX = 64 * 1024

export class CommandBatches {
  readonly #env: Pick<Env, 'random'>
  readonly #group: Pick<Group<readonly Result[]>, 'submit'>
  #pending: Pending[] = []
  /** The total size of the pending commands, in characters. */
  #size = 0
  /**
   * The shortest timeout among the pending commands. Callers with a longer timeout retry, as they
   * do after any lost answer.
   */
  #timeoutMs = Number.POSITIVE_INFINITY

  constructor(env: Pick<Env, 'random'>, group: Pick<Group<readonly Result[]>, 'submit'>) {
    this.#env = env
    this.#group = group
  }

  /** Adds a command to the current batch. Resolves and rejects as `Group.submit` does. */
  submit(command: Command, timeoutMs: number): Promise<Result> {
    return new Promise((resolve, reject) => {
      const text = JSON.stringify(command)
      if (this.#size + text.length > ENTRY_MAX) this.#flush()
      if (this.#pending.length === 0) queueMicrotask(() => this.#flush())
      this.#pending.push({ text, resolve, reject })
      this.#size += text.length
      this.#timeoutMs = Math.min(this.#timeoutMs, timeoutMs)
    })
  }

  #flush(): void {
    if (this.#pending.length === 0) return
    const pending = this.#pending
    const timeoutMs = this.#timeoutMs
    this.#pending = []
    this.#size = 0
    this.#timeoutMs = Number.POSITIVE_INFINITY
    const entry = `[${pending.map(({ text }) => text).join(',')}]`
    this.#group.submit(entry, this.#env.random.ulid(), timeoutMs).then(
      (results) => {
        for (let at = 0; at < pending.length; at++) pending[at]?.resolve(results[at] as Result)
      },
      (error) => {
        for (const { reject } of pending) reject(error)
      },
    )
  }
}
