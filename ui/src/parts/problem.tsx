/**
 * Displays a problem: what is wrong, since when, what to do, what its consequences are, and which
 * nodes observed it.
 */
import type { ComponentChildren } from 'preact'
import { FAILED_RUN_TEXT } from '../../../src/core/wire/fixed-texts.ts'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { specificCommand } from '../../../src/core/wire/monitoring/problem-command.ts'
import {
  distinctConsequences,
  firstSentence,
  headlineOf,
} from '../../../src/core/wire/monitoring/problem-text.ts'
import { link } from '../address.ts'
import { mayReadChanges, nodeOf, now } from '../data/fabric.ts'
import { clock, counted, duration, named, visible } from '../words.ts'
import { Actions } from './actions.tsx'
import { Command } from './command.tsx'
import { Glyph } from './glyph.tsx'
import { Name, plainly, problemPage, queuePath, Sentence } from './links.tsx'
import { ProblemTraces } from './problem-traces.tsx'
import { ProfiledPlace } from './profile.tsx'
import { Silenced, Silencing } from './silences.tsx'
import { useStill } from './still.ts'
import { Waits, withoutChain } from './wait-chain.tsx'

/** Further consequences are behind a fold. */
const CONSEQUENCES_MAX = 3

interface ProblemProps {
  readonly problem: Problem
  /** The level of detail. `brief` shows two lines, and `full` includes the evidence. */
  readonly detail?: 'brief' | 'normal' | 'full' | undefined
  /** Whether the evidence is expanded initially. */
  readonly isOpen?: boolean | undefined
}

interface ProblemListProps {
  readonly problems: readonly Problem[]
  readonly detail?:
    | ProblemProps['detail']
    | ((problem: Problem, at: number) => ProblemProps['detail'])
  /** Whether the first problem's evidence is expanded initially. */
  readonly isOpen?: boolean | undefined
  /** Content to show below the last problem. */
  readonly children?: ComponentChildren
}

/**
 * Lists the problems of the resource that a page shows, and renders nothing if there are none.
 * While the user is pointing at the page, the list keeps its size so that the content below it does
 * not move.
 */
export function ProblemList({ children, detail, isOpen = false, problems }: ProblemListProps) {
  const shown = useStill(problems)
  if (shown.length === 0) return null
  return (
    <ul class="problems">
      {shown.map((problem, at) => (
        <ProblemItem
          key={problem.id}
          problem={problem}
          detail={typeof detail === 'function' ? detail(problem, at) : detail}
          isOpen={isOpen && at === 0}
        />
      ))}
      {children}
    </ul>
  )
}

function ProblemItem({ detail = 'normal', isOpen = false, problem }: ProblemProps) {
  const { code, evidence, severity, silenced, since, subjects, summary } = problem
  const { impact, nodes, until } = problem
  const [node, ...others] = nodes
  const page = problemPage(problem.id)
  const chain = detail === 'brief' ? undefined : problem.waits
  const text = headlineOf({ impact, summary: withoutChain(summary, chain) })
  // Only the first sentence is the headline, because the others may quote a long error.
  const headline = firstSentence(text)
  return (
    <li class="problem" id={problem.id}>
      <Glyph mark={problem.until === null ? severity : (problem.worst_severity ?? severity)} />
      <div>
        <p class="what">
          <Summary subjects={subjects} summary={headline} />
          <span class="rest">
            <Summary subjects={subjects} summary={text.slice(headline.length)} />
          </span>
          {problem.profile && mayReadChanges() && <ProfiledPlace id={problem.profile} />}
        </p>
        {chain && <Waits chain={chain} />}
        <p class="do">
          {problem.remedy !== '' && <b>What to do: </b>}
          <Sentence text={problem.remedy} subjects={subjects} />
          {detail !== 'full' && (
            <>
              {' '}
              <a class="apart" href={page}>
                Evidence
              </a>
            </>
          )}
          <ProblemTraces problem={problem} />
        </p>
        {detail !== 'brief' && (
          <>
            <Command>{problem.investigate_command ?? ''}</Command>
            <Command machine={problem.machine}>{specificCommand(problem)}</Command>
          </>
        )}
        <Consequences problem={problem} />
        <Acknowledged problem={problem} />
        <Silenced silence={silenced} />
        {detail === 'full' && evidence.length > 0 && (
          <details open={isOpen}>
            <summary>Evidence</summary>
            <ul class="evidence">
              {evidence.map((line) => (
                <li key={line}>
                  <EvidenceLine line={line} />
                </li>
              ))}
            </ul>
          </details>
        )}
        {detail === 'full' && until === null && (
          <div class="what-to-do">
            <Actions
              subject="problem"
              id={problem.id}
              name={plainly(summary)}
              thing={problem}
              isQuiet
            />
            {silenced === undefined && node !== undefined && others.length === 0 && (
              <Silencing subject="node" id={node} silence={undefined} isQuiet />
            )}
            <Silencing
              subject={silenced?.subject ?? 'kind'}
              id={silenced?.id ?? code}
              silence={silenced}
              isQuiet
            />
          </div>
        )}
      </div>
      <When since={since} until={until} hasLength={CODES_WITH_DURATION.has(code)} />
    </li>
  )
}

/** Those that repeat the headline or each other come last. */
function Consequences({ problem }: { readonly problem: Problem }) {
  if (problem.consequences.length === 0) return null
  const distinct = distinctConsequences(problem)
  const repeated = problem.consequences.filter(
    (one) => !distinct.some(({ summary }) => one.summary.startsWith(summary)),
  )
  const lines = [...distinct, ...repeated].map(({ subjects, summary }) => (
    <p class="hence" key={summary}>
      <Sentence text={summary} subjects={subjects} />
    </p>
  ))
  return (
    <div class="consequences">
      <p class="faint">{counted(lines.length, 'consequence')}</p>
      {lines.slice(0, CONSEQUENCES_MAX)}
      {lines.length > CONSEQUENCES_MAX && (
        <details>
          <summary>{`${lines.length - CONSEQUENCES_MAX} more`}</summary>
          {lines.slice(CONSEQUENCES_MAX)}
        </details>
      )}
    </div>
  )
}

/** The example of an error ends with the id of its run, which becomes a link. */
function Summary({ subjects, summary }: Pick<Problem, 'subjects' | 'summary'>) {
  const queue = subjects.find(({ kind }) => kind === 'queue')
  const id = FAILED_RUN_TEXT.read(summary)
  if (queue === undefined || id === undefined)
    return <Sentence text={summary} subjects={subjects} />
  const phrase = FAILED_RUN_TEXT.write(id)
  const at = summary.lastIndexOf(phrase) + phrase.lastIndexOf(id)
  return (
    <>
      <Sentence text={summary.slice(0, at)} subjects={subjects} />
      <a href={link(`${queuePath(queue.id)}/jobs/${encodeURIComponent(id)}`)}>{named(id)}</a>
      <Sentence text={summary.slice(at + id.length)} subjects={subjects} />
    </>
  )
}

/**
 * Shows one line of evidence. The line starts with the name of the node that observed it, which
 * becomes a link.
 */
function EvidenceLine({ line }: { readonly line: string }) {
  const end = line.indexOf(': ')
  const node = end < 0 ? undefined : nodeOf(line.slice(0, end))?.peek()
  if (node === undefined) return <Sentence text={line} />
  return (
    <>
      <Name kind="node" id={node.node_id}>
        {node.name}
      </Name>
      <Sentence text={line.slice(end)} />
    </>
  )
}

/**
 * The codes of problems whose summary states a duration. A second duration next to it would show a
 * slightly different value.
 */
const CODES_WITH_DURATION: ReadonlySet<string> = new Set([
  'event_loop_stalled',
  'peer_vanished',
  'queue_failing',
  'queue_unacknowledged',
  'queue_unattended',
  'releases_mixed',
])

interface WhenProps extends Pick<Problem, 'since' | 'until'> {
  readonly hasLength: boolean
}

/**
 * Shows when a problem started. The text, such as "since 02:41", is a link that selects the time
 * range around it.
 */
function When({ hasLength, since, until }: WhenProps) {
  const around = {
    since: String(Math.floor(since - 600)),
    until: String(Math.ceil((until ?? since) + 1_800)),
    range: null,
  }
  return (
    <div class="when">
      <a href={link(null, around)} title="Show the time range around the start of this problem">
        {until === null ? `since ${clock(since, now.value)}` : clock(since, now.value)}
      </a>
      {until !== null ? (
        <span>{`over after ${duration(until - since)}`}</span>
      ) : (
        !hasLength && <span>{duration(now.value - since)}</span>
      )}
    </div>
  )
}

function Acknowledged({ problem: { acknowledged } }: { readonly problem: Problem }) {
  if (acknowledged === null) return null
  const { at, by, note = '', until } = acknowledged
  const end = until === undefined ? '' : `, until ${clock(until, now.value)}`
  return (
    <p class="faint">
      {`Acknowledged by ${named(by)}, ${clock(at, now.value)}${end}${note === '' ? '' : `: ${visible(note)}`}`}
    </p>
  )
}
