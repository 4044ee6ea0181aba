/**
 * Takes the parts that the application adds to an answer. A part belongs to the code that has
 * written it, so that it is neither lost nor doubled when a step is repeated.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { ChatWriter, WrittenPart } from './chat-api.ts'

const WRITABLE = /^(?:data-|(?:source-url|source-document|file|message-metadata)$)/
/** Beyond this number, the oldest part that waits for a step is dropped. */
const UNSTORED_MAX = 10_000

type PartSink = (part: WrittenPart) => void

/** A timer may keep a store for ever, so that is only a key, which leads to none of the answer. */
const authors = new AsyncLocalStorage<object>()

export class PartWriter implements ChatWriter {
  /** The parts from outside the SDK's loop that no step has stored. No retry writes them again. */
  #unstored: WrittenPart[] = []
  #output: PartSink | undefined
  readonly #sinks = new WeakMap<object, PartSink>()

  write(given: WrittenPart): void {
    if (!isWrittenPart(given))
      throw new InvalidOptionError(
        `the writer of a chat cannot add a part of the type ${given?.type}: use data-NAME, source-url, source-document, file or message-metadata`,
      )
    const part: WrittenPart = JSON.parse(JSON.stringify(given))
    const sink = this.#sinks.get(authors.getStore() ?? this)
    // A pool of connections may call back in the context of another user's answer.
    if (sink !== undefined) sink(part)
    else {
      if (this.#unstored.push(part) > UNSTORED_MAX) this.#unstored.shift()
      this.#output?.(part)
    }
  }

  /** Gives the sink all that this work writes, also after it has awaited something. */
  capture<T>(sink: PartSink, work: () => T): T {
    const author = {}
    this.#sinks.set(author, sink)
    return authors.run(author, work)
  }

  /** Gives an attempt of a step all other parts, beginning with those that have waited. */
  connect(output: PartSink): void {
    if (this.#output === output) return
    this.#output = output
    for (const part of this.#unstored) output(part)
  }

  /** `isKept` says whether the output of that attempt counts. */
  disconnect(output: PartSink, { isKept }: { readonly isKept: boolean }): void {
    if (this.#output !== output) return
    this.#output = undefined
    if (isKept) this.forget()
  }

  forget(): void {
    this.#unstored = []
  }

  /** An application may log or store its turn, of which the writer is no part. */
  toJSON(): undefined {
    return undefined
  }
}

export function isWrittenPart(chunk: { readonly type: string }): boolean {
  return WRITABLE.test(chunk?.type)
}

/** Adds a part as a message does: a data part replaces the one with its id. */
export function keepPart(kept: WrittenPart[], part: WrittenPart): void {
  if ('transient' in part && part.transient) return
  const id = 'id' in part ? part.id : undefined
  const isSame = (other: WrittenPart) => other.type === part.type && Object(other).id === id
  const at = id === undefined ? -1 : kept.findIndex(isSame)
  kept[at < 0 ? kept.length : at] = part
}
