/**
 * Lines that say how summaries came about, and the ways into a cluster: of
 * MPREG_DEBUG_DISCOVERY_SUMMARY and MPREG_DEBUG_SUMMARY_INGRESS.
 */
import type { SystemHost } from '../../contract/index.ts'

/** @param action made only where the channel is on */
export function explain(
  { diagnostics, nodeId }: Pick<SystemHost, 'diagnostics' | 'nodeId'>,
  channel: 'summary_ingress' | 'discovery_summary',
  action: () => string,
): void {
  if (diagnostics.enabled(channel))
    diagnostics.line(channel, `[DIAG_${channel.toUpperCase()}] node=${nodeId()} action=${action()}`)
}
