/** The schemas of a contract in the form in which the checks look them up. */
import { isStandardSchema, type StandardSchema } from '../../base/index.ts'
import { workflowQueue } from '../../wire/browser.ts'
import type { ContractSchemas } from './schemas.ts'

type QueueSchemas = Exclude<NonNullable<ContractSchemas['queues']>[string], StandardSchema>

export interface Tables {
  readonly functions: NonNullable<ContractSchemas['functions']>
  readonly workflows: NonNullable<ContractSchemas['workflows']>
  readonly events: ContractSchemas['events']
  /** They include the queues of the workflows. */
  readonly queues: ReadonlyMap<string, QueueSchemas>
  readonly topics: ReadonlyMap<string, StandardSchema>
  /** The topic keys that contain wildcards, with their schemas, in contract order. */
  readonly patterns: readonly (readonly [string, StandardSchema])[]
}

export function tablesOf(schemas: ContractSchemas): Tables {
  const { events, functions = {}, topics = {}, workflows = {} } = schemas
  const queues = new Map<string, QueueSchemas>()
  for (const [name, entry] of Object.entries(schemas.queues ?? {}))
    queues.set(name, isStandardSchema(entry) ? { payload: entry } : entry)
  for (const [name, entry] of Object.entries(workflows))
    queues.set(workflowQueue(name), { ...entry, payload: entry.input })
  const all = Object.entries(topics)
  const patterns = all.filter(([key]) => /[*#]/.test(key))
  return { events, functions, workflows, queues, topics: new Map(all), patterns }
}
