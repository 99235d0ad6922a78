import { orderLauncherSettings, orderSourceSettings, shopSettings } from './order-settings.ts';

/** Every config may have these settings, even without the plugins that read them, because they used to be part of the core. */
export const FORMER_CORE_SETTINGS = { ...orderSourceSettings, ...orderLauncherSettings, ...shopSettings };
