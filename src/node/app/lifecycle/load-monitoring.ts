/** Monitoring is a lot of code, so it is loaded only by nodes that use it. */

/**
 * Loads monitoring ahead of the first node that needs it, because modules cannot be read from disk
 * under virtual time.
 */
export async function loadMonitoring(): Promise<void> {
  await Promise.all([
    import('../../../observe/recording/meters.ts'),
    import('../../management/monitoring/monitoring-loader.ts'),
    import('../../management/monitoring/node-monitoring.ts'),
  ])
}
