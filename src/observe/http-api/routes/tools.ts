/**
 * Returns the routes for operators: explanations, the facts that `mpreg doctor` evaluates, and
 * event timelines.
 */
import { monitoringAnswers } from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import {
  type MonitorRoute,
  namesIn,
  pathParameter,
  queryCount,
  queryText,
  requiredQuery,
} from '../route.ts'
import type { FunctionQuestion } from '../views.ts'
import { answer, get } from './answer.ts'

export function toolRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  const { explain, systems } = views
  return [
    explainFunctionRoute(
      context,
      'Which nodes have a function, why each does or does not qualify, and which one a call would go to',
    ),
    explainRoute(
      context,
      'route',
      'cluster',
      'Where a message for a cluster would go, and why',
      explain.route,
    ),
    explainRoute(
      context,
      'peer',
      'node id',
      'What is known of another node: link, dialling, failure detection, why it is hidden',
      explain.peer,
    ),
    explainRoute(
      context,
      'topic',
      'topic',
      'Who subscribes to a topic, and where a publication would go',
      explain.topic,
    ),
    ...systems.flatMap((system) =>
      system.explains.map(({ kind, subject, summary }) =>
        explainRoute(context, kind, subject, summary.replace(/\.$/, ''), async (name) => {
          const explanation = system.explain(kind, name)
          if (explanation !== undefined || system.isEnabled()) return explanation
          const elsewhere = await explain.elsewhere?.(kind, name)
          if (elsewhere !== undefined) return elsewhere
          throw new RequestRefusal(
            404,
            `the system '${system.name}' is switched off at this node; name one that has it with --url`,
          )
        }),
      ),
    ),
    get('/diagnosis', 'The facts that `mpreg doctor` judges', () =>
      answer(context, { diagnosis: views.diagnosis() }),
    ),
    get(
      '/timelines/{id}',
      'Events of a request in chronological order, by correlation or tracking id',
      (request) => {
        const id = pathParameter(request, 'id')
        return answer(context, { id, events: views.timeline(id) })
      },
    ),
  ]
}

const WALK_MS_MAX = 300_000
const WALK_QUERY = {
  timeout_ms: `How long the nodes on the way to another cluster may take to answer, up to ${WALK_MS_MAX}`,
}

function walkMsOf(request: Parameters<typeof queryText>[0]): number | undefined {
  return queryText(request, 'timeout_ms') === undefined
    ? undefined
    : queryCount(request, 'timeout_ms', WALK_MS_MAX, WALK_MS_MAX)
}

function explainRoute(
  context: MonitorContext,
  kind: string,
  subject: string,
  description: string,
  explain: (name: string, timeoutMs?: number) => object | Promise<object | undefined> | undefined,
): MonitorRoute {
  return {
    method: 'GET',
    path: `/explain/${kind}`,
    description,
    query: { name: `The ${subject}`, ...(kind === 'route' && WALK_QUERY) },
    // All kinds of explanations share one schema.
    answer: monitoringAnswers['/explain/function'],
    async reply(request) {
      const name = requiredQuery(request, 'name')
      return explained(context, kind, name, await explain(name, walkMsOf(request)))
    },
  }
}

/** Defines `/explain/function`, which accepts the same constraints as a call. */
function explainFunctionRoute(context: MonitorContext, description: string): MonitorRoute {
  return {
    method: 'GET',
    path: '/explain/function',
    description,
    query: {
      name: 'The function',
      version_constraint: 'Version constraint that the function must satisfy',
      resources: 'Resources that the function must offer, separated by commas',
      function_id: 'Global id that the function must have',
      target_cluster: 'Cluster in which the function must run',
      ...WALK_QUERY,
    },
    answer: monitoringAnswers['/explain/function'],
    async reply(request) {
      const name = requiredQuery(request, 'name')
      const given = (parameter: string) => queryText(request, parameter)
      const [constraint, resources, id, cluster] = [
        'version_constraint',
        'resources',
        'function_id',
        'target_cluster',
      ].map(given)
      const question: FunctionQuestion = {
        ...(constraint !== undefined && { version_constraint: constraint }),
        ...(resources !== undefined && { resources: namesIn(resources) }),
        ...(id !== undefined && { function_id: id }),
        ...(cluster !== undefined && { target_cluster: cluster }),
      }
      const found = await context.views.explain.function(name, question, walkMsOf(request))
      return explained(context, 'function', name, found)
    },
  }
}

/**
 * Wraps an explanation in a response.
 * @throws {RequestRefusal} With status 404 if there is no explanation.
 */
function explained(
  context: MonitorContext,
  kind: string,
  name: string,
  explanation: object | undefined,
): object {
  if (explanation === undefined)
    throw new RequestRefusal(404, `this node knows nothing of the ${kind} ${JSON.stringify(name)}`)
  return answer(context, { name, explanation })
}
