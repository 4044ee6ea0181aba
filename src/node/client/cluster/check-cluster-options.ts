import { optionRules as is, type OptionRules } from '../../../core/base/index.ts'
import {
  CONNECTION_RULES,
  checkByRules,
  requireOption,
} from '../../../core/client/check-options.ts'
import type { ClusterClientOptions } from './cluster-api.ts'

const RULES: OptionRules<ClusterClientOptions> = {
  ...CONNECTION_RULES,
  seeds: is.textOrTexts,
  refreshIntervalMs: is.milliseconds,
  failureCooldownMs: is.milliseconds,
  balancing: is.wordOf('adaptive', 'least_connections'),
  latencyWeight: is.amount,
  errorWeight: is.amount,
  healthStaleMs: is.milliseconds,
  preferredRegion: is.anyText,
  preferredUrls: is.texts,
  summaryRedirect: {
    holds: (value) => typeof value === 'boolean' || is.object.holds(value),
    wanted: 'true, false or an object',
  },
}
const SEEDS = "URLs of nodes, such as { seeds: ['ws://127.0.0.1:10000'] }"

/** @throws {InvalidOptionError} If an option of `connectCluster` is missing, unknown or invalid. */
export function checkClusterOptions(given: object): void {
  requireOption('connectCluster', given, 'seeds', SEEDS)
  checkByRules('connectCluster', given, RULES)
}
