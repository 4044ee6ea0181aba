/**
 * The silences that keep problems from notifying anyone. Start reading at silences.ts.
 */

export type { Silences } from './silences.ts'
