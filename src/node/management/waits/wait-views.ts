/** Answers the questions of operators that need a live look at the unfinished work. */
import type { StuckWork } from '../../../core/telemetry/index.ts'
import { type Investigation, WAIT_FOR_POOL, workflowQueue } from '../../../core/wire/index.ts'
import { chainOf, openRowsOf, wantedFor, wantedForRows } from '../../../observe/diagnosis/index.ts'
import type { InvestigationViews } from '../../../observe/http-api/index.ts'
import type { ClusterWaits } from './cluster-waits.ts'

type OpenWorkView = InvestigationViews['openWork']

const ROWS_MAX = 200

export async function openWork(
  waits: Pick<ClusterWaits, 'look'>,
  { kind, name, node }: Parameters<OpenWorkView>[0],
): ReturnType<OpenWorkView> {
  const { answered, asked, graph } = await waits.look(wantedForRows)
  const rows = openRowsOf(graph).filter(
    (row) =>
      row.kind === (kind ?? row.kind) &&
      (name === undefined || row.name === name || row.job?.queue === workflowQueue(name)) &&
      row.node === (node ?? row.node),
  )
  const open = rows.slice(0, ROWS_MAX)
  return { asked, answered, open, omitted: rows.length - open.length, is_partial: graph.isPartial }
}

/** The accounts divide only work that has ended. This adds what the unfinished work waits for. */
export async function withWaits(
  cluster: Pick<ClusterWaits, 'look'>,
  found: Investigation,
): Promise<Investigation> {
  const { problem, summary, verdict } = found
  const stuck = problem?.waits === undefined ? stuckIn(found) : undefined
  const waits = stuck
    ? chainOf((await cluster.look((graph) => wantedFor(graph, stuck))).graph, stuck)
    : problem?.waits
  if (waits === undefined) return found
  // Long work is no fault by itself, so a new look counts only if other work is in its way.
  const isNews = stuck
    ? waits.is_cause && waits.is_contended && found.run === null
    : problem?.summary.includes(waits.summary)
  if (!isNews || summary.includes(waits.summary)) return { ...found, waits }
  // Any other verdict has a sentence that the chain would contradict.
  const harm = verdict === 'explained' || verdict === 'finding' ? summary : waits.links[0]?.summary
  return {
    ...{ ...found, waits, verdict: 'explained' },
    summary: [...new Set([harm, waits.summary])].join(' '),
    ruled_out: found.ruled_out.filter(({ what }) => what !== 'child' && what !== 'time'),
  }
}

/** Returns undefined if the question is about the past. */
function stuckIn({ onset, problem, run, subject }: Investigation): StuckWork | undefined {
  if (subject === null || problem?.until != null || run?.has_ended) return undefined
  if (run !== null && onset === null) return { ...subject, id: run.id }
  return subject.kind === 'dependency' ? { ...subject, reason: WAIT_FOR_POOL } : subject
}
