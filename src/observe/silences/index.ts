/**
 * The silences that keep problems from notifying anyone. Start reading at silences.ts.
 */

export { SILENCES_NAMESPACE, type Silences } from './silences.ts'
