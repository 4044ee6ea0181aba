/**
 * The page for one queue. It shows why and since when the queue is not draining, when it will be
 * full, and why there are dead letters.
 */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { QueueDetail } from '../../../src/core/wire/monitoring/management-queues.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { isWell, mayOperate, now, problems, problemsOf, statusWith } from '../data/fabric.ts'
import { Actions } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { Charts } from '../parts/charts.tsx'
import { Commands } from '../parts/command.tsx'
import { DeadLetters } from '../parts/dead-letters.tsx'
import { Glyph, MARK_OF } from '../parts/glyph.tsx'
import { InvestigateLink } from '../parts/investigation.tsx'
import { JobLinks } from '../parts/job-parts.tsx'
import { Name, queuePath } from '../parts/links.tsx'
import { Facts, Listing } from '../parts/listing.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { QueueHolds } from '../parts/queue-holds.tsx'
import { onWholeQueue, WaitingMessages } from '../parts/queue-messages.tsx'
import { QueueSchedules } from '../parts/schedules.tsx'
import { WorkCharts } from '../parts/work-charts.tsx'
import { capitalized, clock, counted, duration, named, visible, whole } from '../words.ts'
import { Missing } from './missing.tsx'

export function OneQueue({ cluster, name }: { readonly cluster: string; readonly name: string }) {
  // The `node` parameter selects one of several queues that have the same name.
  const node = parameter('node')
  const state = useAnswer('/queues/{cluster}/{name}', {
    parts: { cluster, name },
    query: { node },
  })
  return (
    <Asked state={state.value} missing={<NoQueue id={`${cluster}/${name}`} />}>
      {({ queue }) => (
        <>
          <h1 class="title">
            <Glyph
              mark={MARK_OF[statusWith('queue', `${cluster}/${name}`, queue.status)]}
              isQuiet
            />
            <bdi>{named(queue.name)}</bdi>
            <InvestigateLink kind="message" name={name} />
          </h1>
          <p class="lead">{sentenceOf(queue)}</p>
          {/* Actions need the queue's node to be available. */}
          {queue.status !== 'unavailable' && (
            <Actions
              subject="queue"
              id={`${cluster}/${name}`}
              name={name}
              thing={queue}
              preset={onWholeQueue}
            />
          )}
          {queue.status !== 'unavailable' && <JobLinks cluster={cluster} name={name} />}
          <ProblemList problems={problemsOfQueue(queue)} detail="full" />
          {/* Only the queue's node knows its consumers and dead letters. */}
          {queue.status !== 'unavailable' && (
            <div class="halves">
              <Consumers queue={queue} />
              <DeadLetters queue={queue} />
            </div>
          )}
          {queue.status !== 'unavailable' && <QueueSchedules cluster={cluster} name={name} />}
          <QueueHolds queue={queue} />
          {queue.status !== 'unavailable' && mayOperate() && <WaitingMessages queue={queue} />}
          <WorkCharts
            scope={{ kind: 'message', name, cluster }}
            marked={problemsOfQueue(queue)}
            gauges={
              queue.status === 'unavailable' ? (
                <NoCharts nodes={queue.nodes} />
              ) : (
                <Charts
                  title="In the queue"
                  scope={`queue:${cluster}/${name}`}
                  marked={problemsOfQueue(queue)}
                  touched={{ name }}
                  metrics={['messages_waiting', 'dead_letters']}
                />
              )
            }
          />
          <QueueFacts queue={queue} />
          <Commands>{queue.commands}</Commands>
        </>
      )}
    </Asked>
  )
}

function NoCharts({ nodes: [node] }: Pick<QueueDetail, 'nodes'>) {
  return (
    <section class="operation">
      <h3>In the queue</h3>
      <p class="quiet">
        {'The charts of a queue are kept by its node, which does not answer. '}
        {node !== undefined && (
          <>
            {'The last hour of the node itself: '}
            <Name kind="node" id={node} />
          </>
        )}
      </p>
    </section>
  )
}

/**
 * Suggests similar queue names. The list of queues is only fetched when the requested queue does
 * not exist.
 */
function NoQueue({ id }: { readonly id: string }) {
  const { answer } = useAnswer('/catalog?type=queues', { query: { limit: 1000 } }, 0).value
  const known = (answer?.queues ?? []).map((one) => ({
    name: `${one.cluster_id}/${one.name}`,
    href: queuePath(`${one.cluster_id}/${one.name}`),
  }))
  return <Missing what="queue" name={id} known={known} />
}

function sentenceOf(queue: QueueDetail): string {
  const { in_flight, since, status, summary, suspended = 0, waiting } = queue
  if (status === 'unavailable') {
    const heard = since === null ? '' : ` It was last heard of at ${clock(since, now.value)}.`
    const left =
      waiting === 0
        ? 'How many messages wait there is not known.'
        : `${counted(waiting, 'message')} waited there.`
    return `${capitalized(visible(summary))}.${heard} ${left}`
  }
  const what = sinceWhen(queue)
  const numbers = `${waiting === 0 ? 'No message waits' : `${counted(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'}`}, ${whole(in_flight)} in flight`
  // The summary of an unhealthy queue describes its problem and does not mention that it is paused.
  const paused = queue.paused === true && queue.verdict !== 'paused' ? 'Paused. ' : ''
  const runs = suspended > 0 ? `, ${counted(suspended, 'run')} suspended` : ''
  return `${paused}${what}. ${numbers}${runs}.${forecastOf(queue)}`
}

/**
 * Adds the start time to a summary. The summary of a queue with a problem may end with an error
 * message, so there the time goes first and does not read as part of the error.
 */
function sinceWhen({ since, status, summary: text }: QueueDetail): string {
  const summary = visible(text)
  if (since === null) return capitalized(summary)
  const when = clock(since, now.value)
  return status === 'degraded' || status === 'critical'
    ? `Since ${when} ${summary}`
    : `${capitalized(summary)} since ${when}`
}

function forecastOf({ empty_at: empty, full_at: full }: QueueDetail): string {
  if (full !== null) return ` At this pace it is full at ${clock(full, now.value)}.`
  return empty === null ? '' : ` At this pace it is empty at ${clock(empty, now.value)}.`
}

/** Returns the problems of the queue itself, and the problem that keeps it from draining. */
function problemsOfQueue({
  cluster_id: cluster,
  name,
  problem_id: problemId,
}: QueueDetail): readonly Problem[] {
  const about = problemsOf('queue', `${cluster}/${name}`)
  return problems.value.filter((one) => one.id === problemId || about.includes(one))
}

type Consumer = QueueDetail['consumer_list'][number]

/**
 * A consumer counts as stuck if it holds messages for longer than this without acknowledging any,
 * unless the queue's visibility timeout is longer.
 */
const HELD_SECONDS = 60

function Consumers({ queue }: { readonly queue: QueueDetail }) {
  const { consumer_list: consumers } = queue
  return (
    <Listing
      title="Consumers"
      none="This queue has no consumers."
      heads={[
        ['Program'],
        ['Connected to', 'w-short p2'],
        ['In flight', 'num w-number'],
        ['Last acknowledged', 'num w-short'],
      ]}
    >
      {consumers.map((one) => (
        <tr key={`${one.node_id} ${one.id}`}>
          <td class="wrap" title={named(one.id)}>
            <ConsumerMark consumer={one} queue={queue} />
            <ConsumerName consumer={one} />
            {isHanging(one, queue) && (
              <div class="under crit">{`Holds messages since ${clock(one.holding_since, now.value)}`}</div>
            )}
          </td>
          <td class="p2">
            <Name kind="node" id={one.node_id}>
              {one.node_name}
            </Name>
          </td>
          <td class={`num ${isHanging(one, queue) ? 'crit strong' : ''}`}>
            {whole(one.in_flight)}
          </td>
          <td class="num">{lastActivity(one)}</td>
        </tr>
      ))}
    </Listing>
  )
}

/**
 * Shows a consumer's name, linked to its entry on the clients page, where it can be disconnected.
 */
function ConsumerName({ consumer }: { readonly consumer: Consumer }) {
  const { address, id, program, status } = consumer
  const client = program ?? address
  const name = <bdi>{named(client ?? id)}</bdi>
  return client && status === 'here' ? <a href={link('/clients', { q: client })}>{name}</a> : name
}

function isHanging(
  { holding_since: since, last_acknowledged_at: last, status }: Consumer,
  { config }: QueueDetail,
): boolean {
  if (status === 'gone' || typeof since !== 'number') return false
  const allowed = Math.max(HELD_SECONDS, Number(config.default_visibility_timeout_seconds) || 0)
  return now.value - Math.max(since, last ?? 0) > allowed
}

/**
 * Returns whether the queue is unhealthy and this consumer has acknowledged nothing since the
 * problem began.
 */
function isMakingNoProgress(
  { last_acknowledged_at: last }: Consumer,
  { since, status, verdict }: QueueDetail,
): boolean {
  if (isWell(status) || last === undefined) return false
  // A consumer cannot acknowledge anything while no message is due.
  if (verdict === 'idle' || verdict === 'later') return false
  // The trouble may have begun a moment ago, between two acknowledgements.
  return (last ?? 0) < (since ?? 0) && now.value - (last ?? 0) > HELD_SECONDS
}

function ConsumerMark({
  consumer,
  queue,
}: {
  readonly consumer: Consumer
  readonly queue: QueueDetail
}) {
  if (consumer.status === 'gone') return <Glyph mark="gone" />
  return isHanging(consumer, queue) || isMakingNoProgress(consumer, queue) ? (
    <Glyph mark="critical" word="acknowledges nothing" />
  ) : (
    <Glyph mark="ok" word="here" />
  )
}

/**
 * Returns when the consumer last acknowledged a message, or else when it last asked for messages.
 */
function lastActivity({ last_acknowledged_at: acknowledged, last_at: asked }: Consumer): string {
  if (acknowledged === undefined) return asked === null ? '–' : `asked ${clock(asked, now.value)}`
  return acknowledged === null ? 'nothing' : clock(acknowledged, now.value, true)
}

function QueueFacts({
  queue: { cluster_id: cluster, config, deliveries_max, nodes, waiting_max },
}: {
  readonly queue: QueueDetail
}) {
  const seconds = Number(config.default_visibility_timeout_seconds)
  const places = nodes.map((id, i) => (
    <span key={id}>
      {i > 0 && ', '}
      <Name kind="node" id={id} />
    </span>
  ))
  return (
    <Facts>
      {[
        ['Cluster', <Name key="" kind="cluster" id={cluster} />],
        [nodes.length > 1 ? 'Served by' : 'On', places],
        waiting_max > 0 && ['Holds at most', whole(waiting_max)],
        Number.isFinite(seconds) && ['Time to acknowledge', duration(seconds)],
        deliveries_max !== undefined && ['Deliveries at most', whole(deliveries_max)],
      ]}
    </Facts>
  )
}
