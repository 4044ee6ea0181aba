/**
 * The page for one node. It shows what is wrong with the node, what work it did, and which nodes do
 * that work now.
 */
import type { ComponentChildren } from 'preact'
import type { NodeDetail, Problem, Sighting } from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import {
  addressOf,
  isWell,
  mayReadChanges,
  nameOf,
  nodeOf,
  nodes,
  now,
  problems,
  systems,
} from '../data/fabric.ts'
import { Actions } from '../parts/actions.tsx'
import { alike, gist } from '../parts/alike.ts'
import { Asked } from '../parts/asked.tsx'
import { Charts } from '../parts/charts.tsx'
import { Commands } from '../parts/command.tsx'
import { Drained } from '../parts/drain.tsx'
import { Glyph, MARK_OF, WORD_OF } from '../parts/glyph.tsx'
import { hasPage, Name, plainly, Sentence } from '../parts/links.tsx'
import { Facts, Listing } from '../parts/listing.tsx'
import { NodeLog, onNodeItself } from '../parts/node-log.tsx'
import { NodeSettings, onSettings } from '../parts/node-settings.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { TakeProfile } from '../parts/profile.tsx'
import { Silenced, silenceOn, useSilences } from '../parts/silences.tsx'
import { WhenOpened } from '../parts/when-opened.tsx'
import { WorkOfAllKinds } from '../parts/work-charts.tsx'
import { Resources } from '../parts/work-lists.tsx'
import {
  amount,
  capitalized,
  clock,
  counted,
  duration,
  megabytes,
  named,
  visible,
  whole,
} from '../words.ts'
import { Missing } from './missing.tsx'

/** Most problems with a node show up in one of these metrics. */
const PROCESS_METRICS = ['loop_delay_ms', 'memory_bytes']
/** Other nodes remember these numbers from a node's reports. */
const REPORTED_METRICS = ['calls_per_second', 'failed_percent', 'p95_ms', ...PROCESS_METRICS]
const MORE_METRICS = ['cpu_percent', 'messages_waiting']

/** @param id The node's id or name. */
export function OneNode({ id }: { readonly id: string }) {
  // A name can only be resolved once the node list has been loaded.
  if (nodes.value.length === 0) return <p class="lead">Asking the node…</p>
  const nodeId = nodeOf(id)?.peek().node_id
  if (nodeId !== undefined) return <Detail key={nodeId} nodeId={nodeId} />
  const known = nodes.value.map((row) => ({
    name: row.peek().name,
    href: `/nodes/${encodeURIComponent(addressOf(row.peek().node_id))}`,
  }))
  return <Missing what="node" name={id} known={known} />
}

function Detail({ nodeId }: { readonly nodeId: string }) {
  const state = useAnswer('/nodes/{id}', { parts: { id: nodeId } })
  const silence = silenceOn(useSilences(), 'node', nodeId)
  return (
    <Asked state={state.value} missing={<Missing what="node" name={nodeId} />}>
      {({ node: row }) => {
        const node = withOwnState(row)
        return (
          <>
            <h1 class="title">
              <Glyph mark={MARK_OF[node.status]} isQuiet />
              <bdi>{named(node.name)}</bdi>
            </h1>
            <p class="lead">{sentenceOf(node, problemsOfNode(node))}</p>
            <Drained node={node} />
            <Silenced silence={silence} />
            <Actions
              subject="node"
              id={node.node_id}
              name={node.name}
              thing={{ ...node, silenced: silence ?? null }}
              preset={(one) => (onSettings(one) === undefined ? onNodeItself(one) : undefined)}
            />
            <ProblemList problems={problemsOfNode(node)} detail="full" />
            <NodeFacts node={node} />
            <div class="halves">
              <Work node={node} />
              <Links node={node} />
            </div>
            <NodeCharts node={node} />
            <Resources node={node.name} />
            {node.status !== 'unavailable' && mayReadChanges() && (
              <TakeProfile node={node.node_id} />
            )}
            {node.status !== 'unavailable' && <NodeLog node={node} />}
            {node.status !== 'unavailable' && mayReadChanges() && <NodeSettings node={node} />}
            <WhenOpened title="More charts">
              <Charts
                scope={`node:${node.node_id}`}
                marked={problemsOfNode(node)}
                touched={{ node: node.name }}
                metrics={[...MORE_METRICS, ...node.metrics]}
              />
            </WhenOpened>
            {node.sightings.length > 0 && <Sightings node={node} />}
            <Commands>{node.commands.filter(isNew(problemsOfNode(node)))}</Commands>
          </>
        )
      }}
    </Asked>
  )
}

/** Shows the node's own measurements or, if it cannot give any, what it has reported to others. */
function NodeCharts({ node }: { readonly node: NodeDetail }) {
  const marked = problemsOfNode(node)
  const sampled = { scope: `node:${node.node_id}`, marked, touched: { node: node.name } }
  if (node.status === 'unavailable' || !node.measures_work)
    return <Charts {...sampled} metrics={REPORTED_METRICS} />
  const gauges = <Charts {...sampled} title="Process" metrics={PROCESS_METRICS} />
  return <WorkOfAllKinds scope={{ node: node.name }} {...{ gauges, marked }} />
}

/**
 * Prefers the node's own drain state. A node knows immediately that it is drained, whereas other
 * nodes only learn it a few seconds later.
 */
function withOwnState(node: NodeDetail): NodeDetail {
  const isDrained = node.drain !== null
  if (!node.answers || isDrained === (node.status === 'drained')) return node
  return isDrained
    ? { ...node, status: 'drained', reason: 'takes no new work' }
    : { ...node, status: 'healthy', reason: '' }
}

function sentenceOf(
  { answers, last_seen, reason, started_at: started, status }: NodeDetail,
  problems: readonly Problem[],
): string {
  if (status === 'unavailable')
    return `Gone: last seen ${clock(last_seen, now.value, true)}, ${duration(now.value - last_seen)} ago.`
  const why = reason === '' ? '' : `: ${visible(reason)}`
  // Omit the uptime if the start time is in the future, which happens when the node's clock is
  // ahead.
  const up =
    started === null || started > now.value ? '' : ` Up for ${duration(now.value - started)}.`
  const troubles = problems.filter(({ severity }) => severity !== 'info').length
  // A node's functions and queues can have problems while the node itself is healthy.
  const state =
    isWell(status) && troubles > 0
      ? `The node runs, with ${counted(troubles, 'problem')} in what it does`
      : capitalized(WORD_OF[status])
  return `${state}${why}.${up}${answers ? '' : ' It does not answer status requests, so this page shows what other nodes know about it.'}`
}

function problemsOfNode({ node_id: nodeId }: NodeDetail): readonly Problem[] {
  return problems.value.filter(
    ({ nodes: about, subjects }) =>
      about.includes(nodeId) || subjects.some(({ id }) => id === nodeId),
  )
}

/** Returns a filter that drops the commands that are already shown with one of the problems. */
function isNew(shown: readonly Problem[]): (command: string) => boolean {
  return (command) => shown.every((problem) => problem.command !== command)
}

function NodeFacts({ node }: { readonly node: NodeDetail }) {
  return (
    <Facts>
      {[
        ['Cluster', <Name key="" kind="cluster" id={node.cluster_id} />],
        ['Address', <code key="">{named(node.node_id)}</code>],
        typeof node.service === 'string' && ['Service', named(node.service)],
        typeof node.release === 'string' && ['Release', named(node.release)],
        ['Version', named(node.version ?? '–')],
        ['Started', clock(node.started_at, now.value)],
        ['Resources', node.resources.map(named).join(', ') || 'none'],
        node.region !== null && ['Region', named(node.region)],
        ...(node.status === 'unavailable' ? lastFacts(node) : presentFacts(node)),
      ]}
    </Facts>
  )
}

function presentFacts(
  node: NodeDetail,
): readonly (readonly [name: string, value: ComponentChildren])[] {
  return [
    ['CPU', node.cpu_percent === null ? '–' : `${whole(node.cpu_percent)} % of a core`],
    ['Memory', node.memory_bytes === null ? '–' : `${megabytes(node.memory_bytes)} MB`],
    ['Messages waiting', whole(node.messages_waiting)],
    [
      'Clients',
      <a key="" href={link('/clients', { node: node.node_id })}>
        Show
      </a>,
    ],
  ]
}

/** Returns the last metrics that a node reported before it went down. */
function lastFacts({ last_report: last }: NodeDetail): readonly (readonly [string, string])[] {
  if (last === undefined) return []
  const facts = [
    ['CPU, last', last.cpu_percent, `${whole(last.cpu_percent)} % of a core`],
    ['Memory, last', last.memory_bytes, `${megabytes(last.memory_bytes)} MB`],
    ['Event loop delay, last', last.loop_delay_ms, `${amount(last.loop_delay_ms)} ms`],
    ['Messages waiting, last', last.messages_waiting, whole(last.messages_waiting)],
    ['Last report', last.observed_at, clock(last.observed_at, now.value, true)],
  ] as const
  return facts.flatMap(([name, value, text]) => (value === null ? [] : [[name, text] as const]))
}

/**
 * Lists what other nodes observed about a node that is down. Observations that still hold have no
 * timestamp and come first, followed by the others, newest first. Repeated observations are merged
 * into one row.
 */
function Sightings({ node: { sightings } }: { readonly node: NodeDetail }) {
  const timeOf = ({ at }: Sighting): number => at ?? Number.POSITIVE_INFINITY
  const latest = sightings.toSorted((a, b) => (timeOf(a) === timeOf(b) ? 0 : timeOf(b) - timeOf(a)))
  const rows = alike(latest, ({ at, text }) => `${at === null} ${gist(text)}`)
  return (
    <section>
      <h2>What was seen</h2>
      <table>
        <tbody>
          {rows.map(({ all, latest: { at, by, text } }) => {
            const witnesses = [...new Set(all.map((one) => one.by))]
            const who = `${named(by)}${witnesses.length > 1 ? ` and ${whole(witnesses.length - 1)} more` : ''}`
            const times = Math.max(
              ...witnesses.map((one) => all.filter((a) => a.by === one).length),
            )
            return (
              <tr key={`${at} ${by} ${text}`}>
                <td class="w-number">{at === null ? 'now' : clock(at, now.value, true)}</td>
                <td class="w-name p2">
                  <bdi>{who}</bdi>
                </td>
                <td class="wrap">
                  <Sentence text={text} />
                  {times > 1 && <span class="faint">{`, ${whole(times)} times`}</span>}
                  <div class="below">{who}</div>
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </section>
  )
}

/**
 * Returns whether a namespace contains application services. Each system uses its own namespace,
 * and any other namespace belongs to applications.
 */
function isService(kind: string): boolean {
  return !hasPage(kind) && systems.value?.some(({ name }) => name === kind) !== true
}

/** Links to a service by its DNS name. */
function Service({ name }: { readonly name: string }) {
  return (
    <a href={link('/services', { service: name })}>
      <bdi>{named(name)}</bdi>
    </a>
  )
}

function Work({ node: { cluster_id: cluster, status, work } }: { readonly node: NodeDetail }) {
  const isGone = status === 'unavailable'
  return (
    <Listing
      title={isGone ? 'What it did' : 'What it does'}
      none={
        isGone
          ? 'Nothing is known of its work.'
          : 'It offers no functions, queues or subscriptions.'
      }
      heads={[['Work'], [isGone ? 'Now done by' : 'Also on']]}
    >
      {work.map(({ kind, name, others, others_count: count, version }) => (
        <tr key={`${kind} ${name} ${version}`}>
          <td>
            <span class="faint">{`${isService(kind) ? 'service' : visible(kind)} `}</span>
            <WorkName cluster={cluster} kind={kind} name={name} />
            {version !== null && <span class="faint">{` ${version}`}</span>}
          </td>
          <Others nodes={others} count={count} isMissed={isGone} />
        </tr>
      ))}
    </Listing>
  )
}

interface WorkNameProps {
  readonly cluster: string
  readonly kind: string
  readonly name: string
}

function WorkName({ cluster, kind, name }: WorkNameProps) {
  if (isService(kind)) return <Service name={kind === '' ? name : `${name}.${kind}`} />
  if (!hasPage(kind)) return <bdi>{named(name)}</bdi>
  return (
    <Name kind={kind} id={kind === 'queue' ? `${cluster}/${name}` : name}>
      {name}
    </Name>
  )
}

/**
 * Lists the other nodes that currently do the same work, excluding nodes that are down.
 *
 * @param count The total number of other nodes. `nodes` holds only the first few.
 */
function Others({
  count,
  isMissed,
  nodes: first,
}: {
  readonly nodes: readonly string[]
  readonly count: number
  readonly isMissed: boolean
}) {
  const there = first.filter((id) => nodeOf(id)?.value.status !== 'unavailable')
  const all = count - (first.length - there.length)
  const shown = there.slice(0, 2).map((id) => named(nameOf(id)))
  const more = all - shown.length
  return (
    <td class={`wrap ${all === 0 && isMissed ? 'crit' : ''}`}>
      {all === 0
        ? 'no other node'
        : `${shown.join(', ')}${more > 0 ? ` and ${whole(more)} more` : ''}`}
    </td>
  )
}

const LINK_MARKS = { up: 'ok', down: 'critical', dialing: 'warning' } as const

function Links({ node: { links } }: { readonly node: NodeDetail }) {
  return (
    <Listing
      title="Links"
      none="None is known."
      heads={[['Node', 'w-name'], ['State'], ['Round trip', 'num w-number p2']]}
    >
      {links.map(({ node_id: id, reason, round_trip_ms: trip, since, status }) => (
        <tr key={id} class="go">
          <td>
            <Glyph mark={LINK_MARKS[status]} word={status} />
            <Name kind="node" id={id} />
          </td>
          <td class="wrap">
            {status === 'up'
              ? `up${since === null ? '' : ` since ${clock(since, now.value)}`}`
              : plainly(reason) || status}
          </td>
          <td class="num p2">{trip === null ? '–' : `${amount(trip)} ms`}</td>
        </tr>
      ))}
    </Listing>
  )
}
