/**
 * The page for one function. It shows where a call would run, why that node is chosen over the
 * others, and who else calls the function.
 */
import type {
  CallerRow,
  FunctionRow,
  RefusalRow,
  Resolution,
} from '../../../src/core/wire/monitoring/management.ts'
import { go, link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { isWell, now, problemsOf, statusWith } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Candidates } from '../parts/candidates.tsx'
import { ClusterChoice } from '../parts/cluster-choice.tsx'
import { Commands } from '../parts/command.tsx'
import { Glyph, MARK_OF } from '../parts/glyph.tsx'
import { InvestigateLink } from '../parts/investigation.tsx'
import { Name, Sentence } from '../parts/links.tsx'
import { Listing } from '../parts/listing.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { WorkCharts } from '../parts/work-charts.tsx'
import { amount, clock, counted, machineOf, named, percent, visible, whole } from '../words.ts'
import { Missing } from './missing.tsx'

const CATALOG_EVERY_MS = 10_000

export function OneFunction({ name }: { readonly name: string }) {
  const [from, version, resource] = ['from', 'version', 'resource'].map(parameter)
  const state = useAnswer('/routes/resolve', { query: { function: name, from, version, resource } })
  const { answer } = useAnswer(
    '/catalog?type=functions',
    { query: { limit: 1000 } },
    CATALOG_EVERY_MS,
  ).value
  const known = (answer?.functions ?? []).map((one) => ({
    name: one.name,
    href: `/functions/${encodeURIComponent(one.name)}`,
  }))
  const listed = answer?.functions.find((one) => one.name === name)
  const row = listed && { ...listed, status: statusWith('function', name, listed.status) }
  const { answer: found, problem } = state.value
  if (found === undefined && problem instanceof Refusal && problem.status === 404)
    return <Missing what="function" name={name} known={known} />
  return (
    <>
      <h1 class="title">
        {row !== undefined && <Glyph mark={MARK_OF[row.status]} isQuiet />}
        <bdi>{named(name)}</bdi>
        <InvestigateLink kind="call" name={name} />
      </h1>
      {row !== undefined && <p class="lead">{aboutOf(row)}</p>}
      {row !== undefined && <LastError row={row} />}
      <ProblemList problems={problemsOf('function', name)} detail="full" isOpen />
      <WorkCharts scope={{ kind: 'call', name }} marked={problemsOf('function', name)} />
      <section>
        <h2>Where a call would run</h2>
      </section>
      <form
        class="ask"
        aria-label="What the call asks for"
        onSubmit={(event) => event.preventDefault()}
      >
        <ClusterChoice name="from" label="A call from" none="the node asked" />
        <Field
          name="version"
          label="wants version"
          placeholder="any"
          value={version}
          known={(row?.versions ?? []).map((one) => `>=${one}`)}
        />
        <Field
          name="resource"
          label="and resource"
          placeholder="none"
          value={resource}
          known={row?.resources ?? []}
        />
      </form>
      <Asked state={state.value}>
        {({ resolution }) => <Answer resolution={resolution} row={listed} />}
      </Asked>
    </>
  )
}

function aboutOf({ doc, name, nodes, ...row }: FunctionRow): string {
  const about = doc === '' || doc === name ? '' : `${visible(doc.replace(/\.?$/, '.'))} `
  if (nodes === 0) return `${about}No node has it.`
  if (row.status === 'unavailable')
    return `${about}${nodes === 1 ? 'Its only node is gone' : `All ${whole(nodes)} nodes that have it are gone`}: no call of it can run.`
  const { calls_per_second: calls, failed_percent: failed } = row
  const where = `${counted(nodes, 'node')} in ${counted(row.clusters.length, 'cluster')}`
  const share =
    failed === null || failed === 0
      ? ''
      : `, ${percent(failed)} % of them fail${row.refused > 0 ? ' or are refused' : ''}`
  const numbers = calls === null ? '' : ` ${amount(calls)} calls a second${share}.`
  return `${about}${where} ${nodes === 1 ? 'runs' : 'run'} version ${row.versions.map(named).join(', ')}.${numbers}`
}

/** Shows the function's last error message and the node on which it was thrown. */
function LastError({ row: { last_error: error, status } }: { readonly row: FunctionRow }) {
  if (error === undefined || error === null) return null
  return (
    <p class="last-error">
      <span class="faint">{`Last error, ${clock(error.at, now.value, true)} on `}</span>
      <Name kind="node" id={error.node_id} />
      <span class="faint">: </span>
      <span class={isWell(status) ? undefined : 'crit'}>{visible(error.text)}</span>
    </p>
  )
}

interface FieldProps {
  readonly name: string
  readonly label: string
  readonly placeholder: string
  readonly value: string | undefined
  readonly known: readonly string[]
}

function Field({ known, label, name, placeholder, value }: FieldProps) {
  return (
    <label>
      {label}
      <input
        list={`known-${name}`}
        placeholder={placeholder}
        value={value ?? ''}
        onInput={(event) => go(link(null, { [name]: event.currentTarget.value }), true)}
      />
      <datalist id={`known-${name}`}>
        {known.map((one) => (
          <option key={one} value={one} />
        ))}
      </datalist>
    </label>
  )
}

function Answer({
  resolution: { callers, candidates, commands, reason, refusals, since },
  row,
}: {
  readonly resolution: Resolution
  readonly row: FunctionRow | undefined
}) {
  const isServed = candidates.some(({ chosen }) => chosen)
  // A node may accept the call even though the function is failing.
  const isFailing = row !== undefined && !isWell(row.status)
  const subjects = candidates.flatMap(({ nodes }) =>
    nodes.map(({ name, node_id: id }) => ({ kind: 'node' as const, id, text: name })),
  )
  return (
    <>
      <p class="answer" role="status">
        {isServed && isFailing ? (
          <Glyph mark={MARK_OF[row.status]} word="served, and fails" />
        ) : (
          <Glyph mark={isServed ? 'ok' : 'critical'} word={isServed ? 'served' : 'not served'} />
        )}
        <span>
          <Sentence text={reason} subjects={subjects} />
          {since !== null && ` Since ${clock(since, now.value)}.`}
        </span>
      </p>
      <Candidates groups={candidates} isFailing={isFailing} />
      <Commands>{commands}</Commands>
      <div class="halves">
        <Callers rows={callers} />
        <Refusals rows={refusals} />
      </div>
    </>
  )
}

interface Program extends Omit<CallerRow, 'node_id'> {
  readonly connections: number
}

/** Groups the callers by host, because every connection of an application has a different port. */
function programsOf(rows: readonly CallerRow[]): readonly Program[] {
  const sum = (some: readonly CallerRow[], pick: (row: CallerRow) => number): number =>
    some.reduce((total, row) => total + pick(row), 0)
  return [...Map.groupBy(rows, (row) => machineOf(row.caller))].map(([caller, some]) => ({
    caller,
    connections: new Set(some.map((row) => row.caller)).size,
    calls: sum(some, (row) => row.calls),
    failed: sum(some, (row) => row.failed),
    last_at: Math.max(...some.map((row) => row.last_at)),
  }))
}

function Callers({ rows }: { readonly rows: readonly CallerRow[] }) {
  return (
    <Listing
      title="Callers"
      none="The queried nodes have seen none recently."
      heads={[
        ['From'],
        ['Calls', 'num w-number'],
        ['Failed', 'num w-number'],
        ['Latest', 'num w-number'],
      ]}
    >
      {programsOf(rows).map((one) => (
        <tr key={one.caller}>
          <td title={named(one.caller)}>
            <bdi>{named(one.caller)}</bdi>
            {one.connections > 1 && (
              <span class="faint">{`, ${whole(one.connections)} connections`}</span>
            )}
          </td>
          <td class="num">{whole(one.calls)}</td>
          <td class={`num ${one.failed > 0 ? 'warn strong' : ''}`}>{whole(one.failed)}</td>
          <td class="num">{clock(one.last_at, now.value)}</td>
        </tr>
      ))}
    </Listing>
  )
}

function Refusals({ rows }: { readonly rows: readonly RefusalRow[] }) {
  return (
    <Listing
      title="Refused calls"
      none="None in the last hour."
      heads={[
        ['Reason'],
        ['Calls', 'num w-number'],
        ['From', 'w-address p2'],
        ['Latest', 'num w-number'],
      ]}
    >
      {rows.map((one) => (
        <tr key={`${one.code} ${one.caller} ${one.text}`}>
          <td class="wrap">
            <Sentence text={one.text} />
          </td>
          <td class="num">{whole(one.count)}</td>
          <td class="p2">{one.caller === null ? '–' : <bdi>{named(one.caller)}</bdi>}</td>
          <td class="num">{clock(one.last_at, now.value)}</td>
        </tr>
      ))}
    </Listing>
  )
}
