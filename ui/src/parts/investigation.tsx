/**
 * Shows an investigation: its account as a picture, the chain, the change, the cases and the rest.
 */
import type { ComponentChildren } from 'preact'
import type { CaseComparison } from '../../../src/core/wire/monitoring/management-cases.ts'
import type { Investigation } from '../../../src/core/wire/monitoring/management-investigation.ts'
import { accountAmount } from '../../../src/core/wire/monitoring/work-units.ts'
import { link } from '../address.ts'
import { now } from '../data/fabric.ts'
import { clock, named, visible } from '../words.ts'
import { AccountBars } from './account-bars.tsx'
import { queuePath, tracePairPage } from './links.tsx'
import { Waits } from './wait-chain.tsx'
import { workPage } from './work-table.tsx'

/** An investigation reads much of the history of every node. */
export const INVESTIGATION_EVERY_MS = 30_000

/** A shorter period is shown with its seconds. */
const SHORT_SECONDS = 300

const TITLES = {
  time: 'Where the time goes',
  failures: 'Where the failures come from',
  open: 'What the unfinished work waits for',
  running: 'Where the running work is',
  held: 'Who holds it',
  rate: 'Who sends it',
  size: 'Where the size comes from',
} as const

export function InvestigateLink(work: {
  kind: string
  name: string
  service?: string | undefined
  id?: string
}) {
  const path = `/investigate/${encodeURIComponent(work.kind)}/${encodeURIComponent(work.name)}`
  return (
    <a
      class="investigate"
      href={link(path, { id: work.id ?? null, service: work.service ?? null })}
    >
      Investigate
    </a>
  )
}

/** Work that is as fast as ever may wait too. Its chain then has no cause, and needs no advice. */
export function InvestigatedWaits({
  found: { verdict, waits },
}: {
  readonly found: Investigation
}) {
  if (waits === undefined) return null
  const isCause = waits.is_cause && verdict !== 'unchanged'
  return (
    <>
      <Waits chain={{ ...waits, is_cause: isCause }} />
      {isCause && (
        <p class="do">
          <b>What to do: </b>
          {visible(waits.remedy)}
        </p>
      )}
    </>
  )
}

interface InvestigationProps {
  readonly found: Investigation
  /** Whether the page shows the summary, which a chain of one account would only repeat. */
  readonly isSummarised?: boolean
}

export function InvestigationParts({ found, isSummarised = false }: InvestigationProps) {
  const { cases, chain, change, code, other_changes: others, periods, rest, run } = found
  const [effect] = chain
  const isOfRun = run !== null && found.onset === null
  const at = (time: number) => clock(time, now.value)
  const period = ({ since, until }: { since: number; until: number }) =>
    [since, until].map((time) => clock(time, now.value, until - since < SHORT_SECONDS)).join(' to ')
  const summaries = (all: readonly { summary: string }[]) => all.map((one) => visible(one.summary))
  return (
    <>
      {effect !== undefined && periods !== null && (
        <section>
          <h2>
            {TITLES[effect.measure]}: <bdi>{named(effect.work.name)}</bdi>
          </h2>
          <AccountBars
            account={effect}
            titles={
              isOfRun
                ? ['Usual', 'This one']
                : [`Before, ${period(periods.before)}`, `Now, ${period(periods.now)}`]
            }
          />
          <ol class="chain" hidden={chain.length === 1 && isSummarised}>
            {chain.map(({ measure, summary, work }) => (
              <li key={`${measure} ${work.service} ${work.name} ${work.operation}`}>
                {visible(summary)} <a href={workPage(work.kind, work.name, work.service)}>Charts</a>
              </li>
            ))}
          </ol>
        </section>
      )}
      <div class="findings">
        <Lines title="Its own time">
          {[
            ...summaries(rest === null ? [] : [rest]),
            ...(code === null ? [] : [visible(`'${code.name}' is at ${code.place}.`)]),
          ]}
        </Lines>
        {run !== null && <RunLines found={found} run={run} />}
        <Lines title="Change">
          {change === null ? [] : [`${at(change.at)}: ${visible(change.summary)}`]}
        </Lines>
        {cases !== null && <Cases cases={cases} />}
        <Lines title="Ruled out">{summaries(found.ruled_out)}</Lines>
        <Lines title="Not measured">{summaries(found.not_measured)}</Lines>
        <Lines title="Other changes of that time">
          {others.map((one) => `${at(one.at)}: ${visible(one.summary)}`)}
        </Lines>
      </div>
    </>
  )
}

function RunLines({
  found,
  run,
}: {
  found: Investigation
  run: NonNullable<Investigation['run']>
}) {
  const linked = ({ id, queue }: { id: string; queue: string }) => (
    <a href={link(`${queuePath(`${run.cluster}/${queue}`)}/jobs/${encodeURIComponent(id)}`)}>
      {named(id)}
    </a>
  )
  return (
    <Lines title={found.onset === null ? 'Steps and attempts' : 'The longest wait'}>
      {[run, ...run.in_its_way].map((one) => (
        <>
          {linked(one)}
          {one.waits_for.length > 0
            ? ` waits for ${visible(one.waits_for.join(', '))}`
            : `: ${visible(one.state)}`}
        </>
      ))}
    </Lines>
  )
}

function Cases({ cases }: { readonly cases: CaseComparison }) {
  const pair = [cases.bad_case, cases.good_case]
  const titleOf = ({ name, source }: { name: string; source: string }) =>
    source === 'count' || source === 'size' ? `${source} of ${name || 'the result'}` : name
  const titles = [...new Set(pair.flatMap((one) => one?.attributes.map(titleOf) ?? []))]
  const row = (title: string, of: (one: NonNullable<(typeof pair)[0]>) => unknown) => (
    <tr key={title}>
      <td class="wrap quiet">{named(title)}</td>
      {pair.map((one, at) => (
        <td key={at} class="wrap">
          {one === null ? '' : visible(String(of(one) ?? ''))}
        </td>
      ))}
    </tr>
  )
  return (
    <section class="cases">
      <h2>A bad and a good case</h2>
      {cases.differences.map(({ summary }) => (
        <p key={summary}>{visible(summary)}</p>
      ))}
      {cases.bad_case?.id && (
        <p>
          <a href={tracePairPage(cases.bad_case.id, cases.good_case?.id)}>Compare the traces</a>
        </p>
      )}
      <table>
        <thead>
          <tr>
            <th>Attribute</th>
            <th>{cases.symptom === 'failed' ? 'Failed' : 'Slow'}</th>
            <th>Good</th>
          </tr>
        </thead>
        <tbody>
          {pair.some((one) => one?.id) && row('id', (one) => one.id)}
          {row('time', (one) => accountAmount('time', one.ms))}
          {cases.bad_case?.error && row('error', (one) => one.error)}
          {titles.map((title) =>
            row(title, (one) => one.attributes.find((each) => titleOf(each) === title)?.value),
          )}
        </tbody>
      </table>
    </section>
  )
}

function Lines(props: { readonly title: string; readonly children: readonly ComponentChildren[] }) {
  if (props.children.length === 0) return null
  return (
    <section>
      <h2>{props.title}</h2>
      <ul class="evidence">
        {props.children.map((line, at) => (
          <li key={at}>{line}</li>
        ))}
      </ul>
    </section>
  )
}
