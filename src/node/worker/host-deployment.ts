/** Finds out which deployment a worker belongs to, from its options and its host's variables. */
import { optionRules as is, type OptionRules, optionProblem } from '../../core/base/index.ts'
import { releaseIn } from '../../core/platform/program-name.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { DeploymentIdentity } from '../../jobs/server/for-clients.ts'
import type { DatabaseWorkerOptions, DeploymentOptions } from './api.ts'

/** Next.js would replace `process.env.NAME` with its value at build time. */
const { env: variables } = process

const RULES: OptionRules<DeploymentOptions> = {
  application: is.text,
  id: is.text,
  number: { holds: Number.isFinite, wanted: 'a number that grows with each deploy' },
  preview: is.flag,
  allowPreview: is.flag,
}

/** @throws {InvalidOptionError} */
export function checkDeployment(given: DeploymentOptions = {}): void {
  const problem = optionProblem('deployment', given, RULES)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

/** @throws {InvalidOptionError} */
export function identityOf(options: DatabaseWorkerOptions): DeploymentIdentity {
  const { deployment: given = {}, name = 'worker', release = releaseIn() } = options
  checkDeployment(given)
  const host = isVercel() ? onVercel() : onLambda()
  const number = given.number ?? host.number
  let preview = given.preview ?? host.preview
  return {
    application: given.application ?? host.application ?? name,
    id: given.id ?? host.id ?? number?.toString() ?? release,
    number,
    // Netlify describes a deploy only during a request, so this is asked until it is known.
    get preview() {
      preview ??= isPreviewElsewhere() || undefined
      return preview
    },
    allowPreview: given.allowPreview === true,
  }
}

export function isServerlessHost(): boolean {
  return Boolean(variables.VERCEL_REGION || variables.AWS_LAMBDA_FUNCTION_NAME)
}

function isVercel(): boolean {
  return Boolean(variables.VERCEL_ENV || variables.VERCEL_REGION)
}

/** https://vercel.com/docs/environment-variables/system-environment-variables */
function onVercel(): DeploymentOptions {
  const { VERCEL_DEPLOYMENT_ID: id, VERCEL_ENV: target, VERCEL_URL: address } = variables
  return {
    application: variables.VERCEL_PROJECT_ID || undefined,
    id: id || address || undefined,
    preview: target === 'preview' || target === 'production' ? target === 'preview' : undefined,
  }
}

/** Recognises the previews of Netlify, Deno Deploy, Render, Heroku and Railway. */
function isPreviewElsewhere(): boolean {
  const { Netlify } = globalThis as { Netlify?: { context?: { deploy?: { context?: string } } } }
  const onNetlify = Netlify?.context?.deploy?.context ?? (variables.NETLIFY && variables.CONTEXT)
  return (
    ['deploy-preview', 'branch-deploy'].includes(onNetlify ?? '') ||
    /^(?:preview|git-branch)\//.test(variables.DENO_TIMELINE ?? '') ||
    (variables.RENDER === 'true' && variables.IS_PULL_REQUEST === 'true') ||
    Boolean(variables.HEROKU_PR_NUMBER) ||
    /(?:^|-)pr-\d+$/.test(variables.RAILWAY_ENVIRONMENT_NAME ?? '')
  )
}

/** Each function counts its published versions. Any other code is `$LATEST`. */
function onLambda(): DeploymentOptions {
  const { AWS_LAMBDA_FUNCTION_NAME: name, AWS_LAMBDA_FUNCTION_VERSION: version = '' } = variables
  return {
    application: name || undefined,
    number: /^\d+$/.test(version) ? Number(version) : undefined,
  }
}
