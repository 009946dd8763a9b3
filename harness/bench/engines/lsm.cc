// The steps of `store` for RocksDB and LevelDB, with synced writes and otherwise their defaults.
#include <iostream>
#include <memory>

#ifdef ROCKSDB
#include <rocksdb/db.h>
using namespace rocksdb;
using Handle = std::unique_ptr<DB>;
#define EVERYTHING CompactRangeOptions(), nullptr, nullptr
#else
#include <leveldb/db.h>
using namespace leveldb;
using Handle = DB *;
#define EVERYTHING nullptr, nullptr
#endif

static void require(const Status &status) {
    if (status.ok()) return;
    std::cerr << status.ToString() << std::endl;
    _Exit(1);
}

// Spans several sectors, so that its write can be torn.
static std::string value_of(const std::string &key) { return std::string(3000, key[0]); }

int main(int, char **arguments) {
    std::string step = arguments[1];
    Options options;
    options.create_if_missing = step == "setup";
    Handle opened;
    require(DB::Open(options, "db", &opened));
    std::unique_ptr<DB> db(std::move(opened));
    WriteOptions synced;
    synced.sync = true;
    if (step == "load") {
        for (std::string key : {"1", "2", "3", "4"}) {
            require(db->Put(synced, key, value_of(key)));
            std::cout << key << std::endl;
            if (key == "2") db->CompactRange(EVERYTHING);
        }
    } else if (step == "list") {
        require(db->Put(synced, "9", value_of("9")));
        std::unique_ptr<Iterator> entry(db->NewIterator(ReadOptions()));
        for (entry->SeekToFirst(); entry->Valid(); entry->Next()) {
            std::string key = entry->key().ToString();
            if (entry->value() != value_of(key)) require(Status::Corruption("wrong value", key));
            std::cout << key << std::endl;
        }
        require(entry->status());
    }
}
