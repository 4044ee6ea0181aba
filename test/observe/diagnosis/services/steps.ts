/** What can be done to a running system. A fault or a harmless change is a list of these steps. */
import type { Instance } from './system.ts'

/** A way in which the program of a service misbehaves. */
export type Quirk =
  | { readonly is: 'throws' | 'hangs' | 'leaks'; readonly share: number }
  | { readonly is: 'slow'; readonly ms: number }
  | { readonly is: 'hogs' | 'answersOtherwise' }
  | { readonly is: 'queriesInLoop'; readonly times: number }
  | { readonly is: 'impatient'; readonly callee: string; readonly timeoutMs: number }
  | { readonly is: 'repeats'; readonly callee: string; readonly times: number }

export type StoreFault =
  | { readonly is: 'slowTable'; readonly table: string; readonly ms: number }
  | { readonly is: 'lockedTable' | 'droppedColumn'; readonly table: string }
  | { readonly is: 'slowDatabase' | 'slowRedis' | 'slowProvider'; readonly ms: number }
  | { readonly is: 'redisDown' }
  | { readonly is: 'failingProvider'; readonly share: number }

export type Step =
  | { readonly do: 'start'; readonly instance: Instance; readonly quirk?: Quirk | undefined }
  | { readonly do: 'stop' | 'crash' | 'freeze'; readonly instance: Instance }
  | { readonly do: 'misbehave'; readonly instance: Instance; readonly quirk: Quirk }
  | { readonly do: 'wait'; readonly ms: number }
  | { readonly do: 'multiplyUsers'; readonly entry: string; readonly factor: number }
  | { readonly do: 'breakStore'; readonly fault: StoreFault }
  /** The delay applies in each direction between all instances of the two services. */
  | { readonly do: 'delayLink'; readonly from: string; readonly to: string; readonly ms: number }

/** The name under which the session that locks a table has logged in. */
export const LOCK_HOLDER = 'nightly-migration'
