/**
 * Silences suppress notifications for a limited time during planned work. These components show who
 * created each one and why, and have the buttons to start and end them.
 */
import type { Silence } from '../../../src/core/wire/monitoring/management-silences.ts'
import { useAnswer } from '../data/answer.ts'
import { nameOf, now } from '../data/fabric.ts'
import { clock, named, visible } from '../words.ts'
import { Actions } from './actions.tsx'
import { Name } from './links.tsx'

const EVERY_MS = 10_000
const OWN_ACTIONS: readonly string[] = ['silence', 'unsilence']

/** Returns the active silences, starting with the one that ends soonest. */
export function useSilences(): readonly Silence[] {
  return useAnswer('/silences', {}, EVERY_MS).value.answer?.silences ?? []
}

export function silenceOn(
  silences: readonly Silence[],
  subject: Silence['subject'],
  id: string,
): Silence | undefined {
  return silences.find((one) => one.subject === subject && one.id === id)
}

interface SilencingProps extends Pick<Silence, 'id' | 'subject'> {
  /** The active silence for this subject, if there is one. */
  readonly silence: Silence | undefined
  readonly isQuiet?: boolean
}

export function Silencing({ id, isQuiet = false, silence, subject }: SilencingProps) {
  return (
    <Actions
      subject={subject}
      id={id}
      name={subject === 'node' ? nameOf(id) : id}
      thing={{ silenced: silence ?? null }}
      preset={({ name }) => (OWN_ACTIONS.includes(name) ? {} : undefined)}
      isQuiet={isQuiet}
    />
  )
}

export function Silenced({ silence }: { readonly silence: Silence | undefined }) {
  if (silence === undefined) return null
  return <p class="faint">{`Silenced ${silenceText(silence)}`}</p>
}

/** Lists all active silences, and renders nothing if there are none. */
export function Silences() {
  const silences = useSilences()
  if (silences.length === 0) return null
  return (
    <section>
      <h2>Silenced</h2>
      <ul class="lines">
        {silences.map((silence) => (
          <li key={`${silence.subject} ${silence.id}`}>
            <p>
              <SilenceSubject silence={silence} />
              <span class="quiet">{` ${silenceText(silence)}`}</span>
            </p>
            <Silencing {...silence} silence={silence} isQuiet />
          </li>
        ))}
      </ul>
    </section>
  )
}

function SilenceSubject({ silence: { id, subject } }: { readonly silence: Silence }) {
  if (subject === 'kind')
    return (
      <>
        {'Problems of the kind '}
        <code>{named(id)}</code>
      </>
    )
  return (
    <>
      {subject === 'cluster' && 'Cluster '}
      <Name kind={subject} id={id} />
    </>
  )
}

function silenceText({ by, reason, until }: Silence): string {
  return `until ${clock(until, now.value)} by ${named(by)}: ${visible(reason)}`
}
