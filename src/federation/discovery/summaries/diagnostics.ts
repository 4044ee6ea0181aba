/**
 * Diagnostic output on how summaries and cluster ingress were determined. It is enabled by
 * MPREG_DEBUG_DISCOVERY_SUMMARY and MPREG_DEBUG_SUMMARY_INGRESS.
 */
import type { SystemHost } from '../../../cluster/contract/index.ts'

/**
 * Writes one diagnostic line.
 * @param action Builds the text. It is called only if the channel is enabled.
 */
export function explain(
  { diagnostics, nodeId }: Pick<SystemHost, 'diagnostics' | 'nodeId'>,
  channel: 'summary_ingress' | 'discovery_summary',
  action: () => string,
): void {
  if (diagnostics.enabled(channel))
    diagnostics.line(channel, `[DIAG_${channel.toUpperCase()}] node=${nodeId()} action=${action()}`)
}
