import { afterEach, describe, expect, it, vi } from 'vitest'
import { identityOf } from './host-deployment.ts'

const identity = (deployment = {}) => identityOf({ databaseUrl: 'postgres://db', deployment })

afterEach(() => {
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
})

describe('a preview', () => {
  it.each([
    [{ NETLIFY: 'true', CONTEXT: 'deploy-preview' }, true],
    [{ NETLIFY: 'true', CONTEXT: 'production' }, undefined],
    [{ DENO_TIMELINE: 'preview/a1' }, true],
    [{ DENO_TIMELINE: 'production' }, undefined],
    [{ RENDER: 'true', IS_PULL_REQUEST: 'true' }, true],
    [{ RENDER: 'true', IS_PULL_REQUEST: 'false' }, undefined],
    [{ HEROKU_PR_NUMBER: '12' }, true],
    [{ RAILWAY_ENVIRONMENT_NAME: 'shop-pr-12' }, true],
    [{ RAILWAY_ENVIRONMENT_NAME: 'production' }, undefined],
  ])('is told from production by %j, unless the program says which it is', (variables, preview) => {
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
    expect([identity().preview, identity({ preview: false }).preview]).toEqual([preview, false])
  })

  it('is recognised on Netlify at its first request, and stays one after it', () => {
    const own = identity()
    const previews = [null, { deploy: { context: 'branch-deploy' } }, null].map((context) => {
      vi.stubGlobal('Netlify', { context })
      return own.preview
    })
    expect(previews).toEqual([undefined, true, true])
  })
})
