<?php
// A Symfony application in one file. Debian installs the components on PHP's include path.

namespace App;

use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Handler\MessageHandlerInterface;
use Symfony\Component\Messenger\MessageBusInterface;

require_once 'Symfony/Bundle/FrameworkBundle/autoload.php';
foreach (['Console', 'Messenger', 'Messenger/Bridge/Amqp', 'PropertyAccess', 'Serializer', 'Yaml'] as $component) {
    require_once "Symfony/Component/$component/autoload.php";
}

class ChargeCard
{
    public function __construct(public string $payment)
    {
    }
}

class ChargeCardHandler implements MessageHandlerInterface
{
    public function __invoke(ChargeCard $message): void
    {
        $isFixed = file_exists('fixed');
        file_put_contents('runs', ($isFixed ? 'succeeded' : 'failed')." $message->payment\n", FILE_APPEND);
        if (!$isFixed) {
            throw new \RuntimeException('The card was declined');
        }
    }
}

class SendCommand extends Command
{
    protected static $defaultName = 'send';

    public function __construct(private MessageBusInterface $bus)
    {
        parent::__construct();
        $this->addArgument('payments', InputArgument::IS_ARRAY);
    }

    protected function execute(InputInterface $input, OutputInterface $output): int
    {
        foreach ($input->getArgument('payments') as $payment) {
            $this->bus->dispatch(new ChargeCard($payment));
        }

        return Command::SUCCESS;
    }
}

class Kernel extends BaseKernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle()];
    }

    public function getProjectDir(): string
    {
        return getcwd();
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $variant = getenv('VARIANT');
        $async = ['dsn' => '%env(BROKER_URL)%/messages', 'retry_strategy' => ['max_retries' => 2, 'delay' => 100]];
        $messenger = ['routing' => [ChargeCard::class => 'async'], 'reset_on_message' => true];
        if ('rejecting' === $variant) {
            $arguments = ['x-dead-letter-exchange' => 'dead-letters'];
            $async['options'] = ['queues' => ['messages' => ['arguments' => $arguments]]];
            // No worker reads this transport. It only declares the dead-letter exchange and its queue.
            $messenger['transports']['dead-letters'] = '%env(BROKER_URL)%/dead-letters';
        } else {
            $messenger['failure_transport'] = 'failed';
            $messenger['transports']['failed'] = '%env(BROKER_URL)%/failed';
        }
        if ('json' === $variant) {
            $messenger['serializer'] = ['default_serializer' => 'messenger.transport.symfony_serializer'];
        }
        $messenger['transports']['async'] = $async;
        $container->extension('framework', [
            'secret' => 'unused',
            'router' => ['enabled' => false, 'utf8' => true],
            'serializer' => ['enabled' => true],
            'property_access' => ['enabled' => true],
            'messenger' => $messenger,
        ]);
        $services = $container->services()->defaults()->autowire()->autoconfigure();
        $services->set(ChargeCardHandler::class);
        $services->set(SendCommand::class);
    }
}

exit((new Application(new Kernel('prod', false)))->run());
