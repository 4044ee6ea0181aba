/** A page with a live list of runs, which the test renders by calling `show`. */
import { createElement, StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { z } from 'zod'
import { defineContract } from '../../../src/client.ts'
import {
  createHooks,
  createLiteHooks,
  createRunsHook,
  type RunsOptions,
} from '../../../src/react.ts'

export interface Props {
  readonly kind: 'full' | 'lite'
  readonly transport: 'http' | 'websocket'
  readonly authToken: string
  readonly options: RunsOptions
}

const contract = defineContract({ workflows: { talk: { input: z.null(), result: z.string() } } })
const hooks = { full: createHooks({ contract }), lite: createLiteHooks({ contract }) }
const lists = { full: createRunsHook(hooks.full), lite: createRunsHook(hooks.lite) }

function List({ kind, options }: Pick<Props, 'kind' | 'options'>) {
  const { error, runs } = lists[kind]('talk', options)
  const { state } = hooks[kind].useConnection()
  const rows = runs?.map((run) => `${run.id} ${run.state}`) ?? null
  return createElement('pre', null, JSON.stringify({ state, rows, error: error?.message ?? null }))
}

const page = globalThis as unknown as { root: never; show: unknown }
const root = createRoot(page.root)
page.show = ({ kind, options, ...login }: Props) => {
  const list = createElement(List, { kind, options })
  const provider = createElement(hooks[kind].MpregProvider, { ...login, url: '/mpreg' }, list)
  root.render(createElement(StrictMode, null, provider))
}
