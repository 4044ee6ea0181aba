/**
 * Where work comes from. An origin travels with a call from node to node, as one short text. Like
 * the name of a program, it is not verified and is used only as a label.
 */
import { copiedText } from '../../base/index.ts'
import type { WorkLabels } from '../../wire/index.ts'

/** The parts of an origin's text, in their order. */
const PARTS = ['entry', 'program', 'release', 'caller', 'program_service', 'entry_cluster'] as const

type OriginLabels = Pick<WorkLabels, (typeof PARTS)[number]>

const VALUE_CHARACTERS_MAX = 200
/** All origins are forgotten when there are this many. They are cheap to create again. */
const ORIGINS_MAX = 2_000

/** Equal origins are usually the same object, so that meters can be looked up by identity. */
export class WorkOrigin implements OriginLabels {
  readonly entry: string | undefined
  readonly program: string | undefined
  readonly release: string | undefined
  readonly caller: string | undefined
  readonly program_service: string | undefined
  readonly entry_cluster: string | undefined
  readonly #text: string

  constructor(text: string) {
    this.#text = text
    const values = text.split(' ', PARTS.length).map(decoded)
    for (const [at, part] of PARTS.entries()) this[part] = values[at]
  }

  /** The form in which it travels. It needs no escaping in a JSON string. */
  get text(): string {
    return this.#text
  }
}

export class WorkOrigins {
  readonly #nodeName: () => string
  readonly #byText = new Map<string, WorkOrigin>()
  #nested = new WeakMap<WorkOrigin, Map<string, WorkOrigin>>()
  readonly #foreign = new WeakMap<WorkOrigin, WorkOrigin>()
  #last = new WorkOrigin('')

  constructor(nodeName: () => string) {
    this.#nodeName = nodeName
  }

  /** Returns the origin with these labels. By default, the work entered at this node. */
  of(given: OriginLabels): WorkOrigin {
    const labels = { ...given, entry: given.entry ?? this.#nodeName() }
    const parts = PARTS.map((part) => encoded(labels[part]))
    return this.read(parts.join(' ').trimEnd())
  }

  /** Returns the origin of a call from another cluster, whose nodes may have any names. */
  fromCluster(origin: WorkOrigin, cluster: string): WorkOrigin {
    const known = this.#foreign.get(origin)
    if (known?.entry_cluster === cluster) return known
    const foreign = this.of({ ...origin, entry_cluster: cluster })
    this.#foreign.set(origin, foreign)
    return foreign
  }

  /** Returns the origin of work that the same program started inside other work. */
  within(origin: WorkOrigin, caller: string): WorkOrigin {
    const known = this.#nested.get(origin)?.get(caller)
    if (known !== undefined) return known
    const nested = this.of({ ...origin, caller })
    const callers = this.#nested.get(origin) ?? new Map<string, WorkOrigin>()
    if (nested.caller === caller) this.#nested.set(origin, callers.set(nested.caller, nested))
    return nested
  }

  /** Returns the origin whose {@link WorkOrigin.text} is given. */
  read(text: string): WorkOrigin {
    if (text === this.#last.text) return this.#last
    let origin = this.#byText.get(text)
    if (origin === undefined) {
      if (this.#byText.size >= ORIGINS_MAX) {
        this.#byText.clear()
        this.#nested = new WeakMap()
      }
      origin = new WorkOrigin(copiedText(text.replace(/[^\w.~!*'()%: -]/g, ''), 2048))
      this.#byText.set(origin.text, origin)
    }
    this.#last = origin
    return origin
  }
}

function encoded(value = ''): string {
  const text = value.slice(0, VALUE_CHARACTERS_MAX).toWellFormed()
  return encodeURIComponent(text).replaceAll('%3A', ':')
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text) || undefined
  } catch {
    return undefined
  }
}
