/** Builds a generated application on each framework. All its functions note what they can see. */
import 'reflect-metadata'
import { createServer, type Server, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { createAdaptorServer, type HttpBindings } from '@hono/node-server'
import {
  type ArgumentsHost,
  Controller,
  Get,
  Module,
  Post,
  Res,
  UseFilters,
  UseGuards,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express, { type NextFunction, type Request, type Response } from 'express'
import { type FastifyInstance, type FastifyReply, fastify } from 'fastify'
import { type Context, Hono } from 'hono'
import { type Action, type Application, MOUNT, patternOf } from './applications.ts'

export type Note = (place: string, response: ServerResponse, seen: object) => void

/** The ways in which one function of the application can answer. */
interface Answers {
  readonly raw: ServerResponse
  /** What only this framework shows. */
  readonly seen: object
  status(code: number): void
  pass(): unknown
  send(body: string | object | undefined): unknown
  redirect(): unknown
  stream(body: Readable): unknown
  report(error: Error): unknown
}

type Perform = (place: string, action: Action, answers: Answers, caught?: unknown) => unknown

export function performer(note: Note): Perform {
  const perform: Perform = (place, { ending, error: members, status }, answers, caught) => {
    note(place, answers.raw, { ...answers.seen, caught: String(caught) })
    if (status?.isRaw) answers.raw.statusCode = status.code
    else if (status !== undefined) answers.status(status.code)
    const own = new Error(`${place} failed`)
    const error = members === 'same' ? ((caught ?? own) as Error) : Object.assign(own, members)
    switch (ending) {
      case 'pass':
        return answers.pass()
      case 'text':
        return answers.send(place)
      case 'json':
        return answers.send({ place })
      case 'empty':
        return answers.send(undefined)
      case 'redirect':
        return answers.redirect()
      case 'stream':
      case 'broken-stream':
        return answers.stream(Readable.from(parts(ending === 'stream' ? undefined : error)))
      case 'report':
        return answers.report(error)
      case 'answer-and-throw':
        answers.send(place)
        throw error
      case 'throw':
        throw error
    }
  }
  return (...args) => (args[1].isAsync ? turn().then(() => perform(...args)) : perform(...args))
}

async function* parts(error: Error | undefined): AsyncGenerator<Buffer> {
  yield Buffer.from('first')
  await turn()
  if (error !== undefined) throw error
  yield Buffer.from('second')
}

function raise(error: unknown): never {
  throw error
}

function expressAnswers(response: Response, next: NextFunction): Answers {
  const { baseUrl, next: ofRequest, params, route } = response.req
  return {
    raw: response,
    seen: { baseUrl, params, route: route?.path, isNextOfRequest: next === ofRequest },
    status: (code) => response.status(code),
    pass: () => next(),
    send: (body) => void response.send(body),
    redirect: () => response.redirect('/login'),
    stream: (body) => void body.on('error', (error) => response.destroy(error)).pipe(response),
    report: (error) => next(error),
  }
}

function expressMiddleware(perform: Perform, place: string, action: Action) {
  return (_request: Request, response: Response, next: NextFunction) =>
    perform(place, action, expressAnswers(response, next))
}

async function onExpress(application: Application, perform: Perform): Promise<Server> {
  const [app, shop] = [express().set('env', 'test').use(express.json()), express.Router()]
  const handler = (place: string, action: Action) => expressMiddleware(perform, place, action)
  for (const [index, hook] of application.hooks.entries())
    (hook.stage % 2 === 0 ? app : shop).use(handler(`hook ${index}`, hook))
  for (const [index, route] of application.routes.entries())
    (route.isMounted ? shop : app)
      .route(patternOf(index))
      [route.method === 'GET' ? 'get' : 'post'](
        ...route.before.map((action) => handler(`before ${index}`, action)),
        handler(`route ${index}`, route.handler),
      )
  app.use(MOUNT, shop)
  if (application.notFound) app.use(handler('not found', application.notFound))
  for (const [router, action] of [
    [shop, application.mountedErrorHandler],
    [app, application.errorHandler],
  ] as const)
    if (action !== undefined)
      router.use((error: unknown, _request: Request, response: Response, next: NextFunction) =>
        perform('error handler', action, expressAnswers(response, next), error),
      )
  return createServer(app)
}

/** @param pass What a function does that leaves the answer to others. */
function fastifyAnswers(reply: FastifyReply, pass: () => unknown): Answers {
  const { params, routeOptions } = reply.request
  return {
    raw: reply.raw,
    seen: { params, route: routeOptions.url, isSent: reply.sent, headers: reply.getHeaders() },
    status: (code) => reply.code(code),
    pass,
    send: (body) => reply.send(body),
    redirect: () => reply.redirect('/login'),
    stream: (body) => reply.send(body),
    report: (error) => reply.send(error),
  }
}

async function onFastify(application: Application, perform: Perform): Promise<Server> {
  const app = fastify()
  const hook = (place: string, action: Action) => async (_request: unknown, reply: FastifyReply) =>
    perform(
      place,
      action,
      fastifyAnswers(reply, () => {}),
    )
  const handle = (place: string, action: Action, reply: FastifyReply, error?: unknown) =>
    perform(
      place,
      action,
      fastifyAnswers(reply, () => 'returned'),
      error,
    )
  const addRoutes = (to: FastifyInstance, isMounted: boolean, onError: Action | undefined) => {
    if (onError !== undefined)
      to.setErrorHandler((error, _request, reply) => handle('error handler', onError, reply, error))
    for (const [index, route] of application.routes.entries())
      if (route.isMounted === isMounted)
        to.route({
          method: route.method,
          url: patternOf(index),
          preHandler: route.before.map((action) => hook(`before ${index}`, action)),
          handler: (_request, reply) => handle(`route ${index}`, route.handler, reply),
        })
  }
  const stages = ['onRequest', 'preValidation', 'preHandler'] as const
  for (const [index, action] of application.hooks.entries())
    app.addHook(stages[action.stage % 3] as 'onRequest', hook(`hook ${index}`, action))
  const watch: Action = { isAsync: false, status: undefined, ending: 'pass', error: 'same' }
  for (const stage of ['onError', 'onSend', 'onResponse'])
    app.addHook(stage as 'onSend', hook(stage, watch))
  const { errorHandler, mountedErrorHandler, notFound } = application
  if (notFound) app.setNotFoundHandler((_request, reply) => handle('not found', notFound, reply))
  addRoutes(app, false, errorHandler)
  app.register(async (shop) => addRoutes(shop, true, mountedErrorHandler), { prefix: MOUNT })
  await app.ready()
  return app.server
}

async function onHono(application: Application, perform: Perform): Promise<Server> {
  type Env = { Bindings: HttpBindings }
  const handle = (place: string, action: Action, c: Context<Env>, pass?: () => unknown) => {
    const answers: Answers = {
      raw: c.env.outgoing,
      seen: { params: c.req.param(), members: Object.keys(c) },
      status: (code) => c.status(code as 200),
      pass: pass ?? (() => c.text('returned')),
      send: (body) => (typeof body === 'object' ? c.json(body) : c.body(body ?? '')),
      redirect: () => c.redirect('/login'),
      stream: (body) => c.body(Readable.toWeb(body) as ReadableStream),
      report: (error) => Promise.reject(error),
    }
    return perform(place, action, answers, c.error) as never
  }
  const [app, shop] = [new Hono<Env>(), new Hono<Env>()]
  for (const [index, hook] of application.hooks.entries())
    (hook.stage % 2 === 0 ? app : shop).use((c, next) => handle(`hook ${index}`, hook, c, next))
  for (const [index, { before, handler, isMounted, method }] of application.routes.entries()) {
    const [to, pattern] = [isMounted ? shop : app, patternOf(index)]
    for (const action of before)
      to.on(method, pattern, (c, next) => handle(`before ${index}`, action, c, next))
    to.on(method, pattern, (c) => handle(`route ${index}`, handler, c))
  }
  const { errorHandler, mountedErrorHandler: mounted, notFound } = application
  if (mounted) shop.onError((_error, c) => handle('error handler', mounted, c))
  if (errorHandler) app.onError((_error, c) => handle('error handler', errorHandler, c))
  if (notFound) app.notFound((c) => handle('not found', notFound, c))
  const { fetch } = app.route(MOUNT, shop)
  return createAdaptorServer({ fetch, overrideGlobalObjects: false }) as Server
}

async function onNest(application: Application, perform: Perform): Promise<Server> {
  const handle = (place: string, action: Action, response: Response, error?: unknown) => {
    const answers = expressAnswers(response, raise)
    return perform(place, action, { ...answers, pass: () => void response.end() }, error)
  }
  // NestJS does not await a filter, so a rejection of one would be unhandled.
  const filter = (action: Action) => ({
    catch: (error: unknown, host: ArgumentsHost) =>
      handle('error handler', { ...action, isAsync: false }, host.getArgByIndex(1), error),
  })
  const guard = (place: string, action: Action) => ({
    async canActivate(host: ArgumentsHost): Promise<boolean> {
      const answers = expressAnswers(host.getArgByIndex(1), raise)
      return (await perform(place, action, { ...answers, pass: () => true })) === true
    },
  })
  const { errorHandler, hooks, mountedErrorHandler, routes } = application
  const controllers = routes.map(({ before, handler, isMounted, method }, index) => {
    class Routes {}
    const member = { value: (response: Response) => handle(`route ${index}`, handler, response) }
    Object.defineProperty(Routes.prototype, 'one', member)
    Res()(Routes.prototype, 'one', 0)
    ;(method === 'GET' ? Get : Post)(patternOf(index))(Routes.prototype, 'one', member)
    UseGuards(...before.map((action) => guard(`before ${index}`, action)))(Routes)
    if (isMounted && mountedErrorHandler) UseFilters(filter(mountedErrorHandler))(Routes)
    Controller(isMounted ? MOUNT : '')(Routes)
    return Routes
  })
  class Root {}
  Module({ controllers })(Root)
  const app = await NestFactory.create(Root, { logger: false })
  app.getHttpAdapter().getInstance().set('env', 'test')
  for (const [index, hook] of hooks.entries())
    if (hook.stage % 2 === 0) app.use(expressMiddleware(perform, `hook ${index}`, hook))
    else app.useGlobalGuards(guard(`hook ${index}`, hook))
  if (errorHandler) app.useGlobalFilters(filter(errorHandler))
  return (await app.init()).getHttpServer()
}

export const FRAMEWORKS: Record<string, typeof onExpress> = {
  Express: onExpress,
  Fastify: onFastify,
  Hono: onHono,
  NestJS: onNest,
}
