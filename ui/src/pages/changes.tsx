/**
 * The changes page shows what changed before something broke, who changed it, and how to undo it.
 */
import type { AuditRecord, Change } from '../../../src/core/wire/monitoring/management-history.ts'
import type { ListedChange } from '../../../src/core/wire/monitoring/management-work.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now, problems } from '../data/fabric.ts'
import { useChanges } from '../data/work-changes.ts'
import { alike, gist } from '../parts/alike.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { Glyph } from '../parts/glyph.tsx'
import { plainly, problemPage, Sentence } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { PeopleChanges, personOf, Reason, WayBack } from '../parts/people-changes.tsx'
import { clock, named, whole } from '../words.ts'

const EVERY_MS = 5_000
/** The audit log is polled less often, because the request is sent to every node in the cluster. */
const RECORDS_EVERY_MS = 10_000
const LAST_SECONDS = 86_400
const SAME_SECONDS = 10
/**
 * Maps change types to the audit actions that cause them. The fabric notices these changes a few
 * seconds after a user makes them.
 */
const ACTION_OF: Readonly<Record<string, string>> = {
  node_drained: 'node.drain',
  node_undrained: 'node.undrain',
  problem_acknowledged: 'problem.acknowledge',
}
/** The history of events already has the other kinds of change, which are starts and actions. */
const DEPLOYED: ReadonlySet<string> = new Set(['version', 'release', 'setting'])

export function Changes() {
  const isOfPeople = parameter('by') === 'people'
  return (
    <>
      <h1>Changes</h1>
      <p class="lead">
        {isOfPeople
          ? 'Changes that people made or attempted on the nodes of this cluster in the last 90 days.'
          : 'Automatic changes and changes made by people in the last 24 hours.'}
      </p>
      <div class="filters">
        <a href={link(null, { by: null })} aria-current={isOfPeople ? undefined : 'true'}>
          All, 24 hours
        </a>
        <a href={link(null, { by: 'people' })} aria-current={isOfPeople ? 'true' : undefined}>
          By people, 90 days
        </a>
        <Filter label="Filter by text, cluster or person" placeholder="Text, cluster, person" />
      </div>
      {isOfPeople ? <PeopleChanges /> : <AllChanges />}
    </>
  )
}

function AllChanges() {
  const state = useAnswer('/events/history', { query: { limit: 1000 } }, EVERY_MS)
  const query = { last: LAST_SECONDS, limit: 1000 }
  const { answer } = useAnswer('/audit', { query }, RECORDS_EVERY_MS).value
  const deploys = useChanges({ last: LAST_SECONDS }).filter(({ kind }) => DEPLOYED.has(kind))
  return (
    <Asked state={state.value}>
      {({ changes: known, known_since: since }) => {
        const changes = [
          ...withRecords(known, answer?.records ?? []),
          ...deploys.map(asChange),
        ].sort((a, b) => b.at - a.at)
        const shown = changes.filter((one) =>
          isFound(one.text, one.cluster_id ?? '', one.actor ?? ''),
        )
        if (changes.length === 0)
          return (
            <p class="nothing">{`Nothing has changed since ${clock(since, now.value)}, when this node began to record changes.`}</p>
          )
        if (shown.length === 0) return <NothingFound path="/changes" what="change" />
        return (
          <table>
            <Heads>
              {[
                ['At', 'w-number'],
                ['What'],
                ['Cluster', 'w-short p2'],
                ['By', 'w-short p2'],
                ['Later problem, or how to undo', 'why p2'],
              ]}
            </Heads>
            <tbody>
              {alike(shown, groupKeyOf).map(({ all, latest: one }) => (
                <tr key={one.event_id}>
                  <td>{clock(one.at, now.value)}</td>
                  <td class="wrap">
                    <Sentence text={one.text} subjects={one.subjects} />
                    <Reason>{one.reason}</Reason>
                    {all.length > 1 && (
                      <span class="faint">{` ${one.text.endsWith('.') ? 'And' : 'and'} ${whole(all.length - 1)} more like it`}</span>
                    )}
                    <div class="below">
                      {one.actor !== null && `By ${named(one.actor)}. `}
                      {one.problem_id !== null && <FollowingProblem problemId={one.problem_id} />}
                      <WayBack change={one} id={one.event_id} />
                    </div>
                  </td>
                  <td class="p2">
                    {one.cluster_id === null ? '' : <bdi>{named(one.cluster_id)}</bdi>}
                  </td>
                  <td class="p2">
                    {one.actor === null ? (
                      <span class="faint">the fabric</span>
                    ) : (
                      <bdi>{named(one.actor)}</bdi>
                    )}
                  </td>
                  <td class="why wrap p2">
                    {one.problem_id !== null && <FollowingProblem problemId={one.problem_id} />}
                    <WayBack change={one} id={one.event_id} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )
      }}
    </Asked>
  )
}

/**
 * Merges the audit records into the list of changes. The serving node only knows what users did to
 * the other nodes in its cluster from those nodes' audit logs.
 */
function withRecords(changes: readonly Change[], records: readonly AuditRecord[]): Change[] {
  const known = new Set(changes.map(({ event_id: id }) => id))
  /**
   * Detects changes that duplicate an audit record. The fabric reports the same action as an event,
   * but without the user's note.
   */
  const isRecorded = ({ at, node_id: node, subjects, type }: Change): boolean =>
    records.some((one) => {
      if (one.outcome !== 'done' || Math.abs(one.at - at) > SAME_SECONDS) return false
      // A stored record of an acknowledgement may have no action.
      if ((one.action ?? ACTION_OF.problem_acknowledged) !== ACTION_OF[type]) return false
      // A change lists only the first few subjects of its problem.
      if (type === 'problem_acknowledged')
        return subjects.every(({ id }, index) => one.subjects[index]?.id === id)
      return node !== null && one.subjects[0]?.id === node
    })
  /** Another node may have recorded that a change was undone. */
  const takenBack = new Map(records.map(({ id, taken_back: by }) => [id, by]))
  const others = records
    .filter(({ id }) => !known.has(id))
    .map((record): Change => {
      const { address: _, id, outcome: __, through: ___, ...rest } = record
      return {
        ...rest,
        event_id: id,
        type: 'audit',
        count: 1,
        actor: personOf(record),
        problem_id: null,
      }
    })
  const kept = changes.flatMap((one) => {
    const by = takenBack.get(one.event_id)
    if (isRecorded(one)) return []
    return by === undefined ? one : { ...one, taken_back: by }
  })
  return [...kept, ...others].sort((a, b) => b.at - a.at)
}

/**
 * Returns the key for grouping similar changes. One click can cause many of them, and they occur
 * within the same minute.
 */
function groupKeyOf({
  actor,
  at,
  event_id: id,
  subjects,
  text,
  type,
  undo,
  undo_call: call,
}: Change): string {
  if (undo !== null || call) return id
  const names = subjects.map((subject) => subject.text)
  return [type, actor, Math.floor(at / 60), gist(text, names)].join('\n')
}

/** Links to a problem that started within five minutes after a change. */
function FollowingProblem({ problemId }: { readonly problemId: string }) {
  const problem = problems.value.find(({ id }) => id === problemId)
  return (
    <>
      <Glyph
        mark={problem?.severity ?? 'info'}
        word={problem === undefined ? 'resolved' : problem.severity}
      />
      <a href={problemPage(problemId)}>{plainly(problem?.summary ?? 'A resolved problem')}</a>
    </>
  )
}

function asChange({ at, kind, subjects = [], summary }: ListedChange): Change {
  return {
    event_id: `${at} ${summary}`,
    type: kind,
    at,
    text: summary,
    subjects: subjects
      .filter((subject) => subject.kind === 'call')
      .map(({ name }) => ({ kind: 'function', id: name, text: name })),
    cluster_id: null,
    node_id: null,
    count: 1,
    actor: null,
    undo: null,
    problem_id: null,
  }
}
