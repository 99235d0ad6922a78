/**
 * Overrides the generic texts, so that the pages say "order" instead of "message".
 * @satisfies {import('../../../../../apis/pages/browser/text/texts.js').Texts}
 */
export const replacedTexts = {
  'source.storefront': ['storefront', 'storefront'],
  'nav.messages': ['Storefront', 'Vitrine'],
  'live.title': ['Storefront', 'Vitrine'],
  'live.description': ['Follow every order as it is processed.', 'Acompanhe cada pedido enquanto ele é processado.'],
  'outcome.succeeded': ['Stored', 'Gravado'],
  'outcome.ended': ['Not completed', 'Não concluído'],
  'connection.lost': [
    'Connection to the storefront lost. Showing data as of {time}.',
    'A conexão com a vitrine caiu. Os dados mostrados são de {time}.',
  ],
  'connection.away.endput': [
    'The destination database has been unavailable since {time}. Totals and products are not updated; live attempts continue where possible.',
    'O banco de dados de destino está indisponível desde {time}. Totais e produtos não são atualizados; as tentativas ao vivo continuam onde for possível.',
  ],
  'connection.back.gap': [
    'Reconnected after {time}. In the meantime: {what}. Totals are up to date; the list of orders has a gap.',
    'Conexão restabelecida depois de {time}. Enquanto isso: {what}. Os totais estão em dia; a lista de pedidos tem uma lacuna.',
  ],
  'missed.stored': ['{n} {order|orders} stored', '{n} {pedido gravado|pedidos gravados}'],
  'missed.nothing': ['no order was completed', 'nenhum pedido foi concluído'],
  'totals.stored': ['Stored', 'Gravados'],
  'empty.title': ['No orders yet', 'Nenhum pedido ainda'],
  'empty.how': [
    'To load sample orders, run this in another terminal:',
    'Para carregar pedidos de exemplo, execute em outro terminal:',
  ],
  'empty.then': [
    'Orders appear here as they are processed; there is no need to reload.',
    'Os pedidos aparecem aqui à medida que são processados; não é preciso recarregar.',
  ],
  'messages.title': ['Live orders', 'Pedidos ao vivo'],
  'flow.picture': [
    'Diagram: the sources publish orders to a queue. An attempt stores the order in the destination database, schedules a retry, or creates a dead letter.',
    'Diagrama: as origens publicam pedidos em uma fila. Uma tentativa grava o pedido no banco de destino, agenda outra tentativa ou cria uma mensagem morta.',
  ],
  'flow.destination.count': ['{n} stored', '{n} {gravado|gravados}'],
  'flow.source.settled': ['{n} processed', '{n} {processado|processados}'],
  'chart.needed.messages': ['Orders', 'Pedidos'],
  'chart.needed.none': ['No orders stored yet.', 'Nenhum pedido gravado ainda.'],
  'message.title': ['Order', 'Pedido'],
  'message.state.stored': ['Stored', 'Gravado'],
  'message.state.discarded': ['Discarded', 'Descartado'],
  'message.state.deleted': ['Deleted at its source', 'Excluído na origem'],
  'error.network': ['The storefront is not responding.', 'A vitrine não responde.'],
  'error.status': ['The storefront responded with status {status}.', 'A vitrine respondeu com o status {status}.'],
  'error.code.UNEXPECTED': [
    'Something went wrong. The storefront’s log has the details.',
    'Algo deu errado. O log da vitrine tem os detalhes.',
  ],
  'error.code.ORDER_OF_ANOTHER_ROW': [
    'An edit cannot turn a message into that of another row. Restore the original values of origin and order.id.',
    'Uma edição não pode transformar a mensagem na de outra linha. Restaure os valores originais de origin e order.id.',
  ],
  'balance.too-many': ['{n} more {order|orders} than rows', '{n} {pedido|pedidos} a mais do que linhas'],
  'unaccounted.lead.too-many': [
    'There {is|are} {n} more {order|orders} than the source has rows. Rows may have been deleted after they were published, the source may have been set up again, or another system may have published messages in its name. Deleted rows cannot be listed; existing rows without an order are listed here:',
    'Há {n} {pedido|pedidos} a mais do que linhas na origem. Linhas podem ter sido apagadas depois de publicadas, a origem pode ter sido recriada, ou outro sistema pode ter publicado mensagens em nome dela. Linhas apagadas não podem ser listadas; linhas existentes sem pedido aparecem aqui:',
  ],
};

/** @satisfies {import('../../../../../apis/pages/browser/text/texts.js').Texts} */
export const orderTexts = {
  ...replacedTexts,

  'notify.switch': ['Notifications of new orders', 'Notificações de novos pedidos'],
  'notify.region': ['New orders', 'Novos pedidos'],
  'notify.message': ['New order', 'Novo pedido'],
  'notify.messages': ['{n} new {order|orders}', '{n} {novo pedido|novos pedidos}'],
  'totals.revenue': ['worth {amount}', 'no valor de {amount}'],
  'products.title': ['Products', 'Produtos'],
  'products.search': ['Search products', 'Buscar produtos'],
  'products.count': ['{n} {product|products, best sellers first}', '{n} {produto|produtos, os mais vendidos primeiro}'],
  'products.empty': ['Products of imported orders appear here.', 'Os produtos dos pedidos importados aparecem aqui.'],
  'products.price': ['latest price', 'último preço'],
  'products.orders': ['{n} {order|orders}', '{n} {pedido|pedidos}'],
  'products.revenue': ['revenue', 'receita'],
  'products.show': ['Show all {n}', 'Mostrar todos os {n}'],
  'products.show.best': ['Show the top {n}', 'Mostrar os {n} mais vendidos'],
  'products.others': [
    '{n} more {product|products}. Search to find {it|them}.',
    'Mais {n} {produto|produtos}. Use a busca para {encontrá-lo|encontrá-los}.',
  ],
  'products.fewer': ['Show fewer', 'Mostrar menos'],
  'products.none': ['No products match “{search}”.', 'Nenhum produto corresponde a “{search}”.'],
  'products.found': ['{n} {product|products} found', '{n} {produto encontrado|produtos encontrados}'],
  'products.incomplete': [
    'There are more matches. Type more of the name to narrow them down.',
    'Há mais resultados. Digite mais do nome para refinar a busca.',
  ],
  'products.its-orders': ['Show orders of {product}', 'Mostrar pedidos de {product}'],
  'orders.search': ['Search orders', 'Buscar pedidos'],
  'orders.search.hint': ['Product, message ID or system_1#149', 'Produto, ID da mensagem ou system_1#149'],
  'orders.none': ['No stored orders match “{search}”.', 'Nenhum pedido gravado corresponde a “{search}”.'],
  'orders.found': ['{n} {order|orders} found', '{n} {pedido encontrado|pedidos encontrados}'],
  'orders.found.more': [
    '{n} {order|orders} shown, newest first; there are more',
    '{n} {pedido mostrado|pedidos mostrados}, os mais recentes primeiro; há mais',
  ],
  'orders.incomplete.other_products': [
    'Too many products match. Only orders of the best sellers are listed.',
    'Muitos produtos correspondem. Só os pedidos dos mais vendidos estão na lista.',
  ],
  'orders.incomplete.older_orders': [
    'Only the latest orders of popular products are listed. Select a product to see all its orders.',
    'Só os últimos pedidos dos produtos populares estão na lista. Selecione um produto para ver todos os pedidos dele.',
  ],
  'orders.filter.remove': ['Remove filter “{what}”', 'Remover o filtro “{what}”'],
  'order.product': ['Product', 'Produto'],
  'order.price': ['Price', 'Preço'],
  'order.created': ['Created', 'Criado'],
  'unaccounted.created': ['Created', 'Criada'],
  'edit.price.hint': [
    'Greater than 0, with at most 2 decimals, such as 12.50',
    'Maior que 0, com no máximo 2 casas decimais e ponto: 12.50',
  ],
  'edit.json.hint': [
    'The fields above and this text show the same message.',
    'Os campos acima e este texto mostram a mesma mensagem.',
  ],
};
