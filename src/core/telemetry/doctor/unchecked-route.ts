/** The words about a route whose failures a node may miss. The log and the doctor share them. */
import type { UncheckedRoute } from './facts/node-facts.ts'

const PAGE = 'docs/reference/open-telemetry.md'
const PACKAGES =
  '@opentelemetry/api @opentelemetry/sdk-trace @opentelemetry/instrumentation-graphql'
const SET_UP =
  "const { TracerProvider } = require('@opentelemetry/sdk-trace'); require('@opentelemetry/api').trace.setGlobalTracerProvider(new TracerProvider()); new (require('@opentelemetry/instrumentation-graphql').GraphQLInstrumentation)({ ignoreTrivialResolveSpans: true })"

const REMEDIES: Readonly<Record<string, string>> = {
  not_instrumented: `Run "npm install ${PACKAGES}", and start the application with "node --require ./otel.cjs", where otel.cjs is: "${SET_UP}". If you have an SDK already, add only the instrumentation. See ${PAGE}.`,
  no_spans: `The instrumentation of GraphQL has made no span for them. Let your SDK sample these requests, and let a server with its own executor, such as Yoga, or Mercurius with jit, use that of graphql-js. Check that MPREG_DISABLED_PATCHES leaves the patch opentelemetry on. See ${PAGE}.`,
  unreadable: `Its answers are streamed or compressed. Send them whole, and leave their compression to a proxy. For GraphQL, also turn off ignoreResolveSpans. See ${PAGE}.`,
}

export function uncheckedRouteText({ name, protocol, reason }: UncheckedRoute) {
  const what =
    reason === 'unreadable'
      ? 'whether they fail'
      : 'which operations they run, and which of those fail'
  return {
    summary: `Route '${name}' answers requests of ${protocol}, and MPREG cannot tell ${what}.`,
    remedy: REMEDIES[reason] ?? `See ${PAGE}.`,
  }
}
