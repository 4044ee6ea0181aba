/**
 * The NestJS module. It runs a node that starts and stops with the application, serves clients on
 * the application's port, and calls decorated methods.
 *
 * ```ts
 * @Injectable()
 * class Prices {
 *   constructor(@InjectMpreg() private readonly node: Node) {}
 *
 *   @MpregFunction('prices.quote')
 *   quote(item: string) {}
 * }
 *
 * @Module({
 *   imports: [MpregModule.forRoot({ settings: { clusterId: 'shop' } })],
 *   providers: [Prices],
 * })
 * class AppModule {}
 * ```
 */
import './core/platform/node-version.ts'

export {
  InjectMpreg,
  MPREG_NODE,
  MpregConsumer,
  MpregFunction,
  MpregModule,
  type MpregModuleAsyncOptions,
  type MpregModuleOptions,
  MpregSubscribe,
} from './integrations/nestjs/index.ts'
