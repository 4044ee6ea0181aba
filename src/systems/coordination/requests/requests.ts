/** What a coordination group is asked, in the form in which a member passes it on to its leader. */

import type { KeyChange, KeyCondition, KeyValue } from '../key-values/key-value-table.ts'
import type { Lock } from '../locks/locks.ts'
import type { CommandTo } from '../state-machine.ts'

export type CoordinationRequest =
  | { readonly ask: 'get'; readonly key: string }
  /** `after`: the last key of the page before, or empty for the first page; absent: all at once. */
  | { readonly ask: 'list'; readonly prefix: string; readonly after?: string }
  | ({ readonly ask: 'write' } & Omit<CommandTo<'write'>, 'op'>)
  | {
      readonly ask: 'watch'
      readonly prefix: string
      readonly after: number
      readonly waitMs: number
    }
  | ({ readonly ask: 'acquire'; readonly waitMs: number } & Omit<CommandTo<'acquire'>, 'op'>)
  | { readonly ask: 'renew'; readonly name: string; readonly holder: string }
  | { readonly ask: 'release'; readonly name: string; readonly holder: string }
  | { readonly ask: 'lock'; readonly name: string }
  /** `isEmpty`: its storage has nothing of any group. */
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
  /**
   * The last key of this page. Null: there are no more; absent: a leader of an earlier release has
   * answered with all values.
   */
  readonly next?: string | null
}

export interface BackupPage {
  readonly values: readonly (readonly [key: string, value: string])[]
  /** The last key of this page; null: there are no more. */
  readonly next: string | null
  readonly revision: number
  /** Of the last page: what has changed after `since`. */
  readonly changes: readonly (readonly [key: string, value: string | null])[]
}

export interface CoordinationAnswers {
  readonly get: KeyValue | null
  readonly list: ListPage
  readonly write: { readonly revision: number } | { readonly refused: KeyCondition }
  readonly watch: { readonly changes: readonly KeyChange[]; readonly revision: number }
  /** `token` 0: it still waits. */
  readonly acquire: { readonly token: number }
  /** False: it neither holds the lock nor waits for it. */
  readonly renew: boolean
  readonly release: boolean
  readonly lock: Lock | null
  /** False: under way, ask again. */
  readonly replace: boolean
  readonly hand_over: boolean
  readonly backup: BackupPage
  readonly raise: { readonly revision: number }
}

export type AnswerTo<Request extends CoordinationRequest> = CoordinationAnswers[Request['ask']]
