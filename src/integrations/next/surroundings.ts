/**
 * Tells where the process runs. Next.js replaces `process.env.NAME` in bundled code with its value
 * at build time, so the variables are read through another name.
 */
import { InvalidOptionError } from '../../core/wire/index.ts'

const { env: variables } = process

export function isNextDev(): boolean {
  return variables.__NEXT_DEV_SERVER === '1' && variables.NODE_ENV === 'development'
}

export function isNextBuild(): boolean {
  return variables.NEXT_PHASE === 'phase-production-build'
}

/** Returns the address of the Next.js server of this process. A custom server has none. */
export function ownOrigin(): string | undefined {
  return variables.__NEXT_PRIVATE_ORIGIN
}

/** @throws {InvalidOptionError} On a platform that freezes the process between requests. */
export function refuseServerless(): void {
  const sign = ['VERCEL_REGION', 'AWS_LAMBDA_FUNCTION_NAME'].find((name) => variables[name])
  if (sign === undefined || isNextDev()) return
  throw new InvalidOptionError(
    `${sign} is set, so this is a serverless function, which cannot run a node. Start runs with connect from mpreg/postgres, and run the worker on another host. See docs/build/nextjs.md#serverless-hosts`,
  )
}
