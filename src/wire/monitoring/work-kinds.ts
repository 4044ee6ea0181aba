/** The kinds of work that nodes measure. The dashboard imports this file, so it imports nothing. */

export const WORK_KINDS = [
  'call',
  'message',
  'publication',
  'lock',
  'cache',
  'connection',
  'storage',
  'step',
] as const
export type WorkKind = (typeof WORK_KINDS)[number]
