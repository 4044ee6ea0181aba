/**
 * A form that asks a system to explain the state of something, such as a cache key, given its name.
 */
import { useEffect, useRef } from 'preact/hooks'
import type { Resolution } from '../../../src/core/wire/monitoring/management.ts'
import { go, link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { capitalized, clock } from '../words.ts'
import { Asked } from './asked.tsx'
import { Candidates } from './candidates.tsx'
import { Commands } from './command.tsx'
import { Glyph } from './glyph.tsx'
import { Sentence } from './links.tsx'

const EVERY_MS = 5_000

interface ExplainProps {
  /** The kind of item, as named in `/routes/resolve`. */
  readonly kind: string
  /** What the entered name refers to, such as `key`. It is also the name of the URL parameter. */
  readonly subject: string
  readonly question: string
  readonly example: string
  /** The title of the list of candidates. */
  readonly title?: string
}

/**
 * The request is only sent when the form is submitted, not while the user types, because nodes have
 * to query each other to answer it.
 */
export function Explain({ example, kind, question, subject, title = 'Nodes' }: ExplainProps) {
  const name = parameter(subject)
  const place = useRef<HTMLElement>(null)
  // Scroll the explanation into view, because the clicked row may be far above it.
  useEffect(() => {
    if (name !== undefined) place.current?.scrollIntoView({ block: 'nearest' })
  }, [name])
  return (
    <section ref={place}>
      <h2>{question}</h2>
      <form
        class="ask"
        onSubmit={(event) => {
          event.preventDefault()
          go(
            link(null, {
              [subject]: String(new FormData(event.currentTarget).get('name') ?? '').trim(),
            }),
          )
        }}
      >
        <label>
          {capitalized(subject)}
          <input
            key={name}
            name="name"
            placeholder={example}
            autocomplete="off"
            spellcheck={false}
            defaultValue={name ?? ''}
          />
        </label>
        <button type="submit" class="act">
          Explain
        </button>
      </form>
      {name !== undefined && <Answer kind={kind} name={name} title={title} />}
    </section>
  )
}

function Answer({
  kind,
  name,
  title,
}: {
  readonly kind: string
  readonly name: string
  readonly title: string
}) {
  const state = useAnswer('/routes/resolve', { query: { [kind]: name } }, EVERY_MS)
  return (
    <Asked state={state.value}>
      {({ resolution: { candidates, commands, evidence = [], reason } }) => (
        <>
          <p class="answer" role="status">
            <Glyph mark={candidates.some(({ chosen }) => chosen) ? 'ok' : 'info'} isQuiet />
            <span>
              <Sentence text={reason} />
            </span>
          </p>
          <Evidence evidence={evidence} />
          <Candidates groups={candidates} title={title} />
          <Commands>{commands}</Commands>
        </>
      )}
    </Asked>
  )
}

/** Shows the evidence: facts that currently hold, and past events with their times. */
function Evidence({ evidence }: { readonly evidence: NonNullable<Resolution['evidence']> }) {
  if (evidence.length === 0) return null
  return (
    <table class="seen">
      <tbody>
        {evidence.map(({ at, text, what }) => (
          <tr key={`${what} ${at} ${text}`}>
            <td class="w-short faint">{capitalized(what)}</td>
            <td class="w-number p2">{at === null ? '' : clock(at, now.value, true)}</td>
            <td class="wrap">
              <Sentence text={text} />
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}
