/**
 * `node scripts/run.mjs [--runtime-only] FILE [ARGUMENT …]` installs what is missing, and then runs
 * FILE in this process.
 *
 * The npm scripts begin here instead of in hooks such as `pretest`, which npm skips under
 * `ignore-scripts=true`.
 */
import './follow-parent.mjs'
import { runSource } from './bootstrap.mjs'

const runtimeOnly = process.argv[2] === '--runtime-only'
const [file = '', ...args] = process.argv.slice(runtimeOnly ? 3 : 2)
await runSource(file, args, { runtimeOnly })
