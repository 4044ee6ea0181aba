/**
 * The real SDKs of Sentry and OpenTelemetry, and HTTP clients, which package.json does not have.
 */
import { installCached } from '../../tooling/tools/installed-tools.ts'

/** Installs them unless they are cached, and returns the folder of their project. */
export function installSdks(): string {
  return installCached('mpreg-test-sdks', {
    '@opentelemetry/api': '1.10.0',
    '@opentelemetry/exporter-trace-otlp-http': '0.303.0',
    '@opentelemetry/instrumentation-http': '0.303.0',
    '@opentelemetry/instrumentation-pg': '0.80.0',
    '@opentelemetry/instrumentation-undici': '0.37.0',
    '@opentelemetry/sdk-node': '0.303.0',
    '@sentry/node': '11.31.0',
    aws4: '1.13.2',
    pg: '8.23.1',
    undici: '8.14.1',
  })
}
