/** Chooses the trace that `mpreg investigate` shows. */
import type { Investigation, ManagementAnswer, TraceList } from '../../../core/wire/index.ts'
import { queryOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { CommandFailure } from '../output/outcome.ts'
import { askTrace } from '../traces/ask-trace.ts'

const CANDIDATES = 50

/** Returns undefined if no node keeps such a trace, or if the node cannot search for one. */
export async function exampleTrace(
  client: MonitorClient,
  found: Investigation,
): Promise<ManagementAnswer<'/timelines/{id}'> | undefined> {
  const open = async (id: string | undefined) => {
    const answer = id === undefined ? undefined : await askTrace(client, id)
    const trace = answer?.body as ManagementAnswer<'/timelines/{id}'> | undefined
    return trace?.work === undefined ? undefined : trace
  }
  try {
    if (found.run !== null) return undefined
    return (await open(found.problem?.traces?.bad)) ?? (await open(await search(client, found)))
  } catch (error) {
    // The investigation is worth printing without a trace.
    if (error instanceof CommandFailure) return undefined
    throw error
  }
}

/** Takes the slowest trace if the work has become slower, and else a failure or the latest. */
async function search(
  client: MonitorClient,
  { chain, periods, subject, verdict }: Investigation,
): Promise<string | undefined> {
  if (subject === null || periods === null) return undefined
  const { since: from, until: to } = periods.now
  const query = queryOf({ name: subject.name, from, to, limit: CANDIDATES })
  const { body } = await client.getJson(`/mgmt/v1/traces?${query}`)
  // A dependency is found in the traces of its callers, and a workflow has its steps.
  const kinds = subject.kind === 'run' ? ['run', 'step'] : [subject.kind]
  const traces = ((body as Partial<TraceList>).traces ?? []).filter(
    ({ kind }) => subject.kind === 'dependency' || kinds.includes(kind),
  )
  const isSlower = verdict !== 'unchanged' && chain[0]?.measure === 'time'
  const chosen = isSlower
    ? traces.toSorted((a, b) => b.duration_ms - a.duration_ms)[0]
    : (traces.find(({ error }) => error !== '') ?? traces[0])
  return chosen?.trace_id
}
