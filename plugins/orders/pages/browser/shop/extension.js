import { pluginTexts } from '../../../../../apis/pages/browser/view/page.js';
import { shopTexts } from '../text/shop-texts.js';

Object.assign(pluginTexts, shopTexts);
