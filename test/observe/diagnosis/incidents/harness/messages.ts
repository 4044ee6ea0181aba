/** What the runner and its child processes tell each other. */
import type { SettingsInput } from '../../../../../src/node/app/index.ts'

/** The only argument of a child process, as JSON. */
export interface Assignment {
  readonly file: string
  readonly scenario: string
  readonly name: string
  readonly folder: string
  readonly isFaulty: boolean
  /** The URL of each node, by its name. */
  readonly urls: Readonly<Record<string, string>>
  readonly databaseUrl: string
  readonly httpPort: number
  /** Set only for nodes. */
  readonly settings: SettingsInput | undefined
}

export interface Sample {
  readonly series: string
  readonly value: number
  /** Set if the operation failed. */
  readonly error?: string
}

export type ChildMessage = 'ready' | Sample

/** The only message from the runner to a child. */
export const FAULT_BEGINS = 'fault'
