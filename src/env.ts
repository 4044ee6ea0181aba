/**
 * Adds the variables of the working directory's `.env` files to `process.env`. A worker imports it
 * before its own modules. See docs/reference/development.md#env-files.
 *
 * ```ts
 * import 'mpreg/env'
 * ```
 */
import './core/platform/node-version.ts'
import { readEnvFiles } from './core/env-files/index.ts'

const isTest =
  process.env.NODE_ENV === 'test' || /\.(?:test|spec)\.\w+$/.test(process.argv[1] ?? '')
// As under `next start`, neither the shell nor a file can put a worker into development.
const workerMode = process.argv.includes('--dev') ? 'development' : 'production'
const mode = isTest ? 'test' : workerMode
// The application's modules would otherwise take a production worker for one in development.
process.env.NODE_ENV ||= mode
const environment = { ...process.env, NODE_ENV: mode }
for (const [name, { value }] of readEnvFiles({ environment })) process.env[name] ??= value
