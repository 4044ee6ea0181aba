/** Derives the settings and the route's handler from the options of `createNextNode`. */
import type { Contract } from '../../core/client/contract/contract.ts'
import {
  createHandler,
  type Handler,
  type Node,
  type SettingsInput,
  settingsFromEnvironment,
} from '../../node/app/index.ts'
import type { NextNodeOptions } from './next-node-api.ts'

export type KeptOptions = NextNodeOptions & { readonly contract?: Contract | undefined }

export function settingsIn({ databaseUrl, settings }: KeptOptions): SettingsInput {
  return { databaseUrl, ...settings, ...settingsFromEnvironment() }
}

/** @throws {InvalidOptionError} If the options have no valid login. */
export function handlerFor(node: Node, options: KeptOptions): Handler {
  const {
    contract,
    databaseUrl,
    encryption,
    separateWorkers,
    serverless,
    settings,
    setup,
    ...login
  } = options
  return createHandler(node, login)
}
