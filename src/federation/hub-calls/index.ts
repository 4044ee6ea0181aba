/**
 * Calls and explanations in a fabric whose clusters are connected by hubs. Start reading at
 * hub-calls.ts.
 */

export { hubCandidates } from './explain.ts'
export { createHubCalls, type HubCalls } from './hub-calls.ts'
