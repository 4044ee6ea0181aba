/**
 * Routes for CPU profiles and heap snapshots. These stall the process and expose secrets, so they
 * always require the token.
 */
import { EvidenceRefusedError } from '../../../core/telemetry/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import {
  JSON_TYPE,
  type MonitorRequest,
  type MonitorRoute,
  queryCount,
  StreamAnswer,
  TextAnswer,
} from '../route.ts'
import type { EvidenceViews } from '../views.ts'

const PROFILE_SECONDS = 10
const PROFILE_SECONDS_MAX = 60

export function evidenceRoutes({ views }: MonitorContext): MonitorRoute[] {
  return [
    {
      method: 'GET',
      path: '/debug/profile',
      description:
        'A CPU profile for Chrome DevTools and similar tools (.cpuprofile). Always needs the token',
      query: {
        seconds: `Duration in seconds, 1 to ${PROFILE_SECONDS_MAX}; default ${PROFILE_SECONDS}`,
      },
      needsToken: true,
      async reply(request) {
        const seconds = queryCount(request, 'seconds', PROFILE_SECONDS, PROFILE_SECONDS_MAX)
        return new TextAnswer(
          200,
          JSON_TYPE,
          await taken(request, (evidence, gone) => evidence.cpuProfile(seconds, gone)),
        )
      },
    },
    {
      method: 'GET',
      path: '/debug/heap',
      description:
        'A heap snapshot (.heapsnapshot), which blocks the process meanwhile. Always needs the token',
      needsToken: true,
      reply: async (request) =>
        new StreamAnswer(
          JSON_TYPE,
          await taken(request, (evidence, gone) => evidence.heapSnapshot(gone)),
        ),
    },
  ]

  /**
   * Takes a profile or snapshot.
   * @throws {RequestRefusal} With status 409 if another one is in progress, or 503 if this node
   *   cannot take one.
   */
  async function taken<T>(
    request: MonitorRequest,
    take: (evidence: EvidenceViews, gone: AbortSignal) => T | Promise<T>,
  ): Promise<T> {
    if (views.evidence === undefined)
      throw new RequestRefusal(503, 'this node cannot take CPU profiles or heap snapshots')
    const { gone } = request
    try {
      return await take(views.evidence, gone)
    } catch (error) {
      throw refusalOf(error, gone)
    }
  }
}

function refusalOf(error: unknown, gone: AbortSignal): unknown {
  if (error instanceof EvidenceRefusedError)
    return new RequestRefusal(error.code === 'EVIDENCE_BUSY' ? 409 : 503, error.message)
  // The client never sees this refusal. It only prevents a disconnect from being logged as a server
  // failure.
  return gone.aborted ? new RequestRefusal(400, 'the client has disconnected') : error
}
