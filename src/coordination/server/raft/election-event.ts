/** A step in the election of a group's leader. */
export type ElectionEvent =
  | { readonly type: 'campaign' }
  /** `votes` includes the member's own vote. */
  | { readonly type: 'lost' | 'won'; readonly votes: number }
  | { readonly type: 'followed'; readonly was: 'candidate' | 'leader' }
