/** The CLI commands that the cache's findings and explanations suggest. */
import { shellCommand } from '../../../core/telemetry/index.ts'

export const commands = {
  cacheStats: (nodeId: string): string => shellCommand('mpreg cache stats --url', nodeId),
  explainCache: (key: string): string => shellCommand('mpreg explain cache', key),
} as const
