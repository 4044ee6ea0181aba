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

const defaultMode = process.argv.includes('--dev') ? 'development' : 'production'
for (const [name, { value }] of readEnvFiles({ environment: process.env, defaultMode }))
  process.env[name] ??= value
