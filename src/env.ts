/**
 * Adds the variables of the working directory's `.env` files to `process.env`. A worker imports it
 * before its own modules. See docs/reference/defaults.md#env-files.
 *
 * ```ts
 * import 'mpreg/env'
 * ```
 */
import './core/platform/node-version.ts'
import { readEnvFiles } from './core/env-files/index.ts'

// As under `next start`, neither the shell nor a file can put a worker into development.
const mode = process.argv.includes('--dev') ? 'development' : 'production'
const environment = { ...process.env, NODE_ENV: process.env.NODE_ENV === 'test' ? 'test' : mode }
for (const [name, { value }] of readEnvFiles({ environment })) process.env[name] ??= value
