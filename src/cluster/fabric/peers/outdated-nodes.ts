/**
 * Remembers the processes that run a release which is too old for this node. A STATUS names no
 * release, so a node is recognised by its record in the catalog, which follows its first link at
 * once. A node that announces no release, such as a Python node, is never outdated.
 */
import { reportIn } from '../../../core/telemetry/index.ts'
import { type FunctionEntry, REPORT_FUNCTION } from '../../../core/wire/index.ts'
import { DEPARTURES_MAX } from './constants.ts'
import type { Refusal } from './ports.ts'

/** The oldest release that can run beside this one, including its development versions. */
const OLDEST = { major: 0, minor: 8 }

export class OutdatedNodes {
  /** The latest outdated process at each node id, oldest first. */
  readonly #processes = new Map<string, { readonly instanceId: string; readonly release: string }>()

  /** Notes that a process runs an outdated release. */
  add(nodeId: string, instanceId: string, release: string): void {
    this.#processes.delete(nodeId)
    this.#processes.set(nodeId, { instanceId, release })
    if (this.#processes.size > DEPARTURES_MAX)
      this.#processes.delete(this.#processes.keys().next().value as string)
  }

  /** Returns undefined for any other process, such as an upgraded one at the same address. */
  refusalOf(nodeId: string, instanceId: string | undefined): Refusal | undefined {
    const known = this.#processes.get(nodeId)
    if (known === undefined || known.instanceId !== instanceId) return undefined
    return {
      reason: 'outdated_release',
      message: `Connection rejected: ${nodeId} runs mpreg ${known.release}. Upgrade it to ${OLDEST.major}.${OLDEST.minor}.0 first.`,
    }
  }
}

/** Returns the release that the entry announces for its node, if that release is too old. */
export function outdatedReleaseIn({ identity, tags }: FunctionEntry): string | undefined {
  if (identity.name !== REPORT_FUNCTION) return undefined
  const [release, major, minor] =
    /^(\d{1,9})\.(\d{1,9})\.[\w.-]{1,30}$/.exec(reportIn(tags).version ?? '') ?? []
  const isOlder =
    Number(major) === OLDEST.major ? Number(minor) < OLDEST.minor : Number(major) < OLDEST.major
  return isOlder ? release : undefined
}
