/** What the stage and the process of an instance tell each other. */
import type { SettingsInput } from '../../../../../src/node/app/index.ts'
import type { Tally } from '../program.ts'
import type { Quirk } from '../steps.ts'
import type { Instance, System } from '../system.ts'

export const HOST = '127.0.0.1'

export interface StoreUrls {
  readonly database: string
  readonly redis: string
  readonly provider: string
}

/** The argument of the process. Later, each message to it is a {@link Quirk}. */
export interface Assignment {
  readonly system: System
  readonly instance: Instance
  readonly quirk: Quirk | undefined
  readonly stores: StoreUrls
  /** The URL of each HTTP service's balancer. */
  readonly balancers: Readonly<Record<string, string>>
  readonly httpPort: number
  /** A watched process has none, because it starts no node itself. */
  readonly settings: SettingsInput | undefined
}

export type ServiceMessage = 'ready' | Tally
