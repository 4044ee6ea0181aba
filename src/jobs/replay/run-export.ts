/** The export of a run, and how it is read from a node or a database. */
import { encodeJson, parseJson, workflowQueue } from '../../core/wire/index.ts'
import {
  isOpenJob,
  type RunExportPage,
  type RunHead,
  type SignalRecord,
  type StepRecord,
} from '../wire/index.ts'
import { RunExportError } from './errors.ts'

export const EXPORT_FORMAT = 'mpreg-run'
export const EXPORT_VERSION = 1

/** A run with all that its worker would read. docs/reference/replay.md describes the format. */
export interface RunExport extends RunHead {
  readonly format: typeof EXPORT_FORMAT
  readonly version: typeof EXPORT_VERSION
  readonly workflow: string
  readonly id: string
  /** The time of the storage when the history was read, in Unix seconds. */
  readonly exported_at: number
  readonly records: readonly StepRecord[]
  readonly signals: readonly SignalRecord[]
}

/** A node or any client. */
export interface RunSource {
  callWith(options: { readonly kwargs: Record<string, unknown> }, fun: string): Promise<unknown>
}

/** A run that continues as a new one between two pages is read again, at most this often. */
const TRIES_MAX = 5

/**
 * Reads a run. Resolves with undefined if its queue does not know it.
 * @throws {RunExportError} If the run keeps starting over while it is read.
 */
export async function exportRun(
  source: RunSource,
  workflow: string,
  id: string,
): Promise<RunExport | undefined> {
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    const run = await readPages(source, workflow, id)
    if (run !== 'changed') return run
  }
  throw new RunExportError(
    `run ${id} of workflow ${workflow} has continued as a new run each time that it was read: export it while it waits`,
  )
}

async function readPages(
  source: RunSource,
  workflow: string,
  id: string,
): Promise<RunExport | 'changed' | undefined> {
  const read = async (steps: number, signals: number) => {
    const kwargs = { queue_name: workflowQueue(workflow), job_id: id, steps, signals }
    return (await source.callWith({ kwargs }, 'queue_job_export')) as RunExportPage | null
  }
  let page = await read(0, 0)
  const head = page?.head
  if (page === null || head === undefined) return undefined
  const [lists, texts] = [[...page.steps], [...page.signals]]
  while (!page.is_complete) {
    page = await read(lists.length, texts.length)
    if (page === null) return undefined
    lists.push(...page.steps)
    texts.push(...page.signals)
  }
  const records = lists.flatMap((text) => parseJson(text) as StepRecord[])
  const signals = texts.map((text) => parseJson(text) as SignalRecord)
  const generation = records[0]?.generation
  const isMixed = records.some(
    (one) => (one.generation ?? generation) !== generation || (one.signal ?? -1) >= signals.length,
  )
  if (isMixed) return 'changed'
  const names = { format: EXPORT_FORMAT, version: EXPORT_VERSION, workflow, id } as const
  return { ...names, exported_at: page.now, ...head, records, signals }
}

export function isOpen({ state }: RunExport): boolean {
  return isOpenJob(state)
}

/** Whether the function can be given its input. The input of a continuation is in the records. */
export function hasInput({ input, records }: RunExport): boolean {
  return input !== undefined || records[0]?.generation !== undefined
}

/** Returns the text of an export's file. Each record has a line, so that a person can read it. */
export function exportText(run: RunExport): string {
  const members = Object.entries(run).flatMap(([name, value]) => {
    if (value === undefined) return []
    const isList = (name === 'records' || name === 'signals') && value.length > 0
    const text = isList ? `[\n    ${value.map(jsonOf).join(',\n    ')}\n  ]` : jsonOf(value)
    return `  "${name}": ${text}`
  })
  return `{\n${members.join(',\n')}\n}\n`
}

function jsonOf(value: unknown): string {
  return encodeJson(value)
}
