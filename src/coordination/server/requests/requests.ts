/** A request to the coordination group, in the form in which a member forwards it to the leader. */

import type { KeyChange, KeyCondition, KeyValue } from '../key-values/key-value-table.ts'
import type { Lock } from '../locks/locks.ts'
import type { CommandTo } from '../state-machine.ts'

export type CoordinationRequest =
  | { readonly ask: 'get'; readonly key: string }
  /**
   * `after` is the last key of the previous page, or empty for the first page. If it is absent, all
   * values are returned at once.
   */
  | { readonly ask: 'list'; readonly prefix: string; readonly after?: string }
  | ({ readonly ask: 'write' } & Omit<CommandTo<'write'>, 'op'>)
  | {
      readonly ask: 'watch'
      readonly prefix: string
      readonly after: number
      readonly waitMs: number
    }
  /** `origin` labels the request in the table of measurements. */
  | ({
      readonly ask: 'acquire'
      readonly waitMs: number
      readonly origin?: string | undefined
    } & Omit<CommandTo<'acquire'>, 'op'>)
  | { readonly ask: 'renew'; readonly name: string; readonly holder: string }
  | { readonly ask: 'release'; readonly name: string; readonly holder: string }
  | { readonly ask: 'lock'; readonly name: string }
  /** `isEmpty` says that the member's storage has never been used by a group. */
  | {
      readonly ask: 'replace'
      readonly node: string
      readonly member: string
      readonly isEmpty: boolean
    }
  | { readonly ask: 'hand_over'; readonly node: string | null }
  | { readonly ask: 'backup'; readonly after: string; readonly since: number | null }
  | { readonly ask: 'raise'; readonly above: number }

export interface ListPage {
  readonly values: readonly KeyValue[]
  readonly revision: number
  /** The last key of this page, or null if there are no more pages. */
  readonly next: string | null
}

export interface BackupPage {
  readonly values: readonly (readonly [key: string, value: string])[]
  /** The last key of this page, or null if there are no more pages. */
  readonly next: string | null
  readonly revision: number
  /** The changes made after `since`. Only the last page has any. */
  readonly changes: readonly (readonly [key: string, value: string | null])[]
}

export interface CoordinationAnswers {
  readonly get: KeyValue | null
  readonly list: ListPage
  readonly write: { readonly revision: number } | { readonly refused: KeyCondition }
  readonly watch: { readonly changes: readonly KeyChange[]; readonly revision: number }
  /** A `token` of 0 means that the requester is still waiting. */
  readonly acquire: { readonly token: number }
  /** False if the requester neither holds the lock nor is waiting for it. */
  readonly renew: boolean
  readonly release: boolean
  readonly lock: Lock | null
  /** False if the replacement is still in progress and the request should be repeated. */
  readonly replace: boolean
  readonly hand_over: boolean
  readonly backup: BackupPage
  readonly raise: { readonly revision: number }
}

export type AnswerTo<Request extends CoordinationRequest> = CoordinationAnswers[Request['ask']]
