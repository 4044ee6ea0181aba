/**
 * A FIFO queue of calls that wait for a core. It needs no limit of its own, because each connection
 * has a limit and each process hands over only a little work.
 */
import type { MachineCall } from './machine-call.ts'

interface Entry {
  readonly call: MachineCall
  next: Entry | undefined
}

export class CallQueue {
  #first: Entry | undefined
  #last: Entry | undefined
  #size = 0
  #costMs = 0

  get size(): number {
    return this.#size
  }

  /** The expected CPU time of all queued calls. */
  get costMs(): number {
    return this.#costMs
  }

  get first(): MachineCall | undefined {
    return this.#first?.call
  }

  push(call: MachineCall): void {
    const entry = { call, next: undefined }
    if (this.#last === undefined) this.#first = entry
    else this.#last.next = entry
    this.#last = entry
    this.#size++
    this.#costMs += call.costMs
  }

  shift(): MachineCall | undefined {
    if (this.#first === undefined) return undefined
    const { call, next } = this.#first
    this.#first = next
    this.#size--
    this.#costMs -= call.costMs
    if (next === undefined) {
      this.#last = undefined
      this.#costMs = 0
    }
    return call
  }
}
