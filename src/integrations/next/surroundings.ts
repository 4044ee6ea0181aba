/**
 * Tells where the process runs. Next.js replaces `process.env.NAME` in bundled code with its value
 * at build time, so the variables are read through another name.
 */
import { nextVersionProblem } from '../../core/platform/next-version.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'

const { env: variables } = process
const DEV_SCRIPT = /[\\/]dist[\\/]server[\\/]lib[\\/]start-server\.js$/

/**
 * Returns whether this process is a development server of Next.js. Unlike a check of `NODE_ENV`, it
 * is false under `next start` and in a worker, also if they run with `NODE_ENV=development`.
 */
export function isNextDev(): boolean {
  if (variables.NODE_ENV !== 'development' || isNextBuild()) return false
  // Only `next dev` forks this script. `next start` serves in its own process.
  const isForked = variables.NEXT_RUNTIME === 'nodejs' && DEV_SCRIPT.test(process.argv[1] ?? '')
  // A custom server has no such sign. From Next.js 16.2 on, it has this private variable, which
  // applications rely on. If Next.js drops it, such a server counts as production.
  return isForked || variables.__NEXT_DEV_SERVER === '1'
}

export function isNextBuild(): boolean {
  return variables.NEXT_PHASE === 'phase-production-build'
}

/** It does not refuse, because an application may have made an old version work. */
export function warnOfOldNext(): void {
  const problem = nextVersionProblem(/^next-server \(v(\d+\.[\d.]*)/.exec(process.title)?.[1])
  if (problem !== undefined) console.error(`mpreg: ${problem}`)
}

/** @throws {InvalidOptionError} On a platform that freezes the process between requests. */
export function refuseServerless(): void {
  const sign = ['VERCEL_REGION', 'AWS_LAMBDA_FUNCTION_NAME'].find((name) => variables[name])
  if (sign === undefined || isNextDev()) return
  throw new InvalidOptionError(
    `${sign} is set, so this is a serverless function, which cannot run a node. Pass the option serverless to createNextNode, or use connect from mpreg/postgres. See docs/deploy/serverless.md`,
  )
}
