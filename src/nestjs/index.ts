/**
 * nestjs: the module and the decorators for NestJS. Start at module.ts. Only the entry
 * `mpreg/nestjs` loads it.
 */
export { MpregConsumer, MpregFunction, MpregSubscribe } from './decorators.ts'
export {
  InjectMpreg,
  MPREG_NODE,
  MpregModule,
  type MpregModuleAsyncOptions,
  type MpregModuleOptions,
} from './module.ts'
